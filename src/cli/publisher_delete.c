/* `postoffice publisher delete` asks before messages are lost. */
#include "client.h"
#include "outcome.h"
#include "publisher.h"
#include "replay.h"

#include <stdio.h>

/* Appends the counts of messages that would be lost: "12 waiting, 3 dead". Returns false if there
 * are none. */
static bool count_messages(const json_t *publisher, struct encoder *out)
{
    static const struct {
        const char *member;
        const char *word;
    } kinds[] = {{"backlog", "waiting"},
                 {"scheduled", "scheduled"},
                 {"dead", "dead"},
                 {"ambiguous", "ambiguous"}};
    for (unsigned i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        long long count = json_count_of(publisher, kinds[i].member);
        if (count > 0)
            encoder_print(out, "%s%lld %s", out->length > 0 ? ", " : "", count, kinds[i].word);
    }
    return out->length > 0;
}

enum verdict { KEEP, AGREED, NOTHING_TO_LOSE };

/* Asks for confirmation if the publisher has undelivered messages. Returns KEEP if the node does
 * not report the counts. */
static enum verdict ask(const struct invocation *invocation, struct client *client,
                        const char *path)
{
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
    if (!count_messages(publisher, &counts))
        return NOTHING_TO_LOSE;
    bool agreed = outcome_confirm(
        "Publisher %s (%s to %s) has messages that were not delivered: %s. Delete it with them?",
        argument_at(invocation, 0), json_text_of(publisher, "topic"),
        json_text_of(publisher, "target"), encoder_text(&counts));
    encoder_close(&counts);
    return agreed ? AGREED : KEEP;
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
        fputs("nothing was deleted\n", stderr);
    if (verdict != NOTHING_TO_LOSE)
        return verdict == KEEP ? STATUS_FAILED : STATUS_CONTINUE;
    struct encoder settled = publisher_path(invocation, "?if_settled=true");
    struct answer answer = client_call(
        client, &(struct client_request){.method = "DELETE", .path = encoder_text(&settled)});
    encoder_close(&settled);
    if (answer_refuses(&answer, "if_settled"))
        return STATUS_CONTINUE;
    if (answer.status != 204)
        client_report(client, invocation, &answer);
    else if (!flag_given(invocation, "json"))
        show_deleted(invocation, NULL);
    return answer.status == 204 ? STATUS_DONE : STATUS_FAILED;
}

static int run(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, NULL);
    int status = STATUS_CONTINUE;
    if (!flag_given(invocation, "force") && outcome_is_interactive()) {
        struct client *client = client_new(invocation);
        status = delete_carefully(invocation, client, encoder_text(&path));
        client_free(client);
    }
    if (status == STATUS_CONTINUE)
        return client_ask(invocation, "DELETE", &path, NULL, show_deleted);
    encoder_close(&path);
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
