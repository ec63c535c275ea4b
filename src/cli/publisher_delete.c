/* `postoffice publisher delete`: asks before messages are lost. */
#include "client.h"
#include "outcome.h"
#include "publisher.h"

#include <stdio.h>

/* "12 waiting and 3 dead messages": what the publisher would take with it. False:
 * there is none. */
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
            encoder_print(out, "%s%lld %s", out->length > 0 ? ", " : "", count,
                          kinds[i].word);
    }
    return out->length > 0;
}

/* Asks when the publisher has messages that nobody will get without it. Returns false if
 * the node does not tell. */
static bool is_agreed(const struct invocation *invocation,
                      struct client *client, const char *path)
{
    struct encoder counts = {0};
    struct answer answer = client_call(
        client, &(struct client_request){.method = "GET", .path = path});
    const json_t *publisher = json_object_get(answer.json, "data");
    if (answer.status == 200 &&
        !json_is_integer(json_object_get(publisher, "backlog")))
        answer_unreadable(&answer);
    if (answer.status != 200) {
        client_report(client, invocation, &answer);
        return false;
    }
    bool agreed =
        !count_messages(publisher, &counts) ||
        outcome_agreed(
            "Publisher %s (%s to %s) has messages that were not "
            "delivered: %s. Delete it with them?",
            argument_at(invocation, 0), json_text_of(publisher, "topic"),
            json_text_of(publisher, "target"), encoder_text(&counts));
    encoder_close(&counts);
    return agreed;
}

static void show_deleted(const struct invocation *invocation,
                         const json_t *data)
{
    (void)data;
    printf("publisher %s is deleted\n", argument_at(invocation, 0));
}

static int run(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, NULL);
    if (!flag_given(invocation, "force") && outcome_can_ask()) {
        struct client *client = client_new(invocation);
        bool agreed = is_agreed(invocation, client, encoder_text(&path));
        client_free(client);
        if (!agreed) {
            fputs("nothing was deleted\n", stderr);
            encoder_close(&path);
            return STATUS_FAILED;
        }
    }
    return client_ask(invocation, "DELETE", &path, NULL, show_deleted);
}

static const struct flag flags[] = {
    {.name = "force",
     .kind = FLAG_SWITCH,
     .help = "do not ask, even if messages wait for it"},
    {.name = NULL},
};

const struct subcommand command_publisher_delete = {
    .name = "delete",
    .summary = "delete a publisher and its waiting messages",
    .detail = "On a terminal you are asked first if it has messages that were "
              "not delivered. `postoffice publisher pause' keeps them.",
    .arguments = "ID",
    .flags = flags,
    .example = "postoffice publisher delete 3",
    .talks = true,
    .lists = lists_publishers,
    .run = run,
};
