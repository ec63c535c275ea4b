/* `postoffice health`: a node's probes as an exit code, for containers without curl. */
#include "client.h"
#include "terminal.h"

#include <stdio.h>

enum { PATIENCE_MS = 5000 };

static int run(struct invocation *invocation)
{
    bool live = flag_given(invocation, "live");
    const char *word = live ? "live" : "ready";
    const struct client_request request = {.method = "GET",
                                           .path = live ? "/livez?verbose"
                                                        : "/readyz?verbose",
                                           .any_body = true};
    struct client *client = client_new(invocation);
    client_set_patience(client, PATIENCE_MS);
    struct answer answer = client_call(client, &request);
    bool good = answer.status == 200;
    if (!good && answer.status != 503)
        client_report(client, invocation, &answer);
    else if (flag_given(invocation, "json"))
        printf("{\"%s\":%s}\n", word, good ? "true" : "false");
    else
        printf("%s%s\n", good ? "" : "not ", word);
    if (answer.status == 503) {
        struct encoder reason = {0};
        const char *failed =
            memmem(answer.body.data, answer.body.length, "[-]", 3);
        const char *end = (const char *)answer.body.data + answer.body.length;
        const char *line_end =
            failed == NULL ? NULL
                           : memchr(failed, '\n', (size_t)(end - failed));
        if (line_end != NULL) {
            visible_add(&reason,
                        slice_of(failed + 3, (size_t)(line_end - failed - 3)));
            fprintf(stderr, "postoffice: %s\n", encoder_text(&reason));
        }
        encoder_close(&reason);
    }
    client_free(client);
    return good ? STATUS_DONE : STATUS_FAILED;
}

static const struct flag flags[] = {
    {.name = "live",
     .kind = FLAG_SWITCH,
     .help = "ask only whether the process works, even without a leader"},
    {.name = NULL},
};

const struct subcommand command_health = {
    .name = "health",
    .summary = "tell by the exit code whether a node is ready",
    .detail = "Asks /readyz, or with --live /livez. No token is needed.",
    .flags = flags,
    .example = "postoffice health",
    .talks = true,
    .run = run,
};
