/* `postoffice publisher delete` asks before messages are lost. */
#include "publisher.h"
#include "replay.h"
#include "src/cli/client/client.h"
#include "src/cli/client/outcome.h"
#include "src/definitions/plan.h"

#include <stdio.h>

enum verdict { KEEP, AGREED, NOTHING_TO_LOSE };

/* Asks for confirmation if the publisher has undelivered messages, and again if it has got another
 * kind of them meanwhile. Returns KEEP if the node does not report the counts. */
static enum verdict ask(const struct invocation *invocation, struct client *client,
                        const char *path)
{
    for (unsigned agreed = 0;;) {
        struct encoder counts = {0};
        struct answer answer =
            client_call(client, &(struct client_request){.method = "GET", .path = path});
        const json_t *publisher = json_object_get(answer.json, "data");
        if (answer.status == 200 && !json_is_integer(json_object_get(publisher, "backlog")))
            answer_unreadable(&answer);
        if (answer.status != 200) {
            client_report(client, invocation, &answer);
            return KEEP;
        }
        unsigned kinds = plan_count_losses(publisher, &counts);
        bool is_new = (kinds & ~agreed) != 0;
        bool refused =
            is_new &&
            !outcome_confirm("Publisher %s still has undelivered messages (%s). The publisher "
                             "delivers the topic %s to %s. Delete the publisher anyway?",
                             publisher_argument_label(invocation), encoder_text(&counts),
                             json_text_of(publisher, "topic"), json_text_of(publisher, "target"));
        encoder_close(&counts);
        if (refused)
            return KEEP;
        if (!is_new)
            return kinds == 0 ? NOTHING_TO_LOSE : AGREED;
        agreed |= kinds;
    }
}

static void show_deleted(const struct invocation *invocation, const json_t *data)
{
    (void)data;
    printf("publisher %s is deleted\n", argument_at(invocation, 0));
}

/* Returns the exit status, or STATUS_CONTINUE if the caller should delete it unconditionally. */
static int delete_carefully(const struct invocation *invocation, struct client *client,
                            const char *path)
{
    enum verdict verdict = ask(invocation, client, path);
    if (verdict == KEEP)
        fputs("nothing was deleted, because you did not confirm\n", stderr);
    if (verdict != NOTHING_TO_LOSE)
        return verdict == KEEP ? STATUS_FAILED : STATUS_CONTINUE;
    struct encoder settled = publisher_path(invocation, "?if_settled=true");
    struct answer answer = client_call(
        client, &(struct client_request){.method = "DELETE", .path = encoder_text(&settled)});
    encoder_close(&settled);
    if (answer.status != 204)
        client_report(client, invocation, &answer);
    else if (!flag_given(invocation, "json"))
        show_deleted(invocation, NULL);
    client_warn(invocation, &answer);
    return answer.status == 204 ? STATUS_DONE : STATUS_FAILED;
}

/* Nobody is asked, but what is lost is named. */
static int delete_unasked(const struct invocation *invocation, struct client *client,
                          struct encoder *path)
{
    struct encoder counts = {0};
    struct answer answer =
        client_call(client, &(struct client_request){.method = "GET", .path = encoder_text(path)});
    bool loses = plan_count_losses(json_object_get(answer.json, "data"), &counts) != 0;
    bool had_backlog = json_count_of(json_object_get(answer.json, "data"), "backlog") > 0;
    int status = client_ask(invocation, "DELETE", path, NULL, show_deleted);
    if (loses && status == STATUS_DONE)
        fprintf(stderr, "lost with it: %s\n", encoder_text(&counts));
    if (had_backlog && status == STATUS_DONE)
        outcome_hint(
            "If that was a mistake, create it again before retention removes the backlog.");
    encoder_close(&counts);
    return status;
}

static int run(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, NULL);
    struct client *client = client_new(invocation);
    int status = STATUS_CONTINUE;
    if (!flag_given(invocation, "force") && outcome_is_interactive())
        status = delete_carefully(invocation, client, encoder_text(&path));
    if (status == STATUS_CONTINUE)
        status = delete_unasked(invocation, client, &path);
    else
        encoder_close(&path);
    client_free(client);
    return status;
}

static const struct flag flags[] = {
    {.name = "force", .kind = FLAG_SWITCH, .help = "do not ask, even if messages wait for it"},
    {.name = NULL},
};

const struct subcommand command_publisher_delete = {
    .name = "delete",
    .summary = "delete a publisher and its waiting messages",
    .detail = "On a terminal you are asked first if it has messages that were not delivered. "
              "`postoffice publisher pause' keeps them.",
    .arguments = "ID",
    .flags = flags,
    .example = "postoffice publisher delete 3",
    .uses_api = true,
    .list_command = list_publishers_command,
    .run = run,
};
