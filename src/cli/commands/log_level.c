/* `postoffice log-level` shows or changes what one running node logs. */
#include "src/cli/client/client.h"
#include "src/cli/client/path.h"

#include <stdio.h>

/* It names the node, because POSTOFFICE_URL may list several. */
static void show(const struct invocation *invocation, const json_t *data)
{
    printf("node %lld logs at the level %s%s\n", json_count_of(data, "node"),
           json_text_of(data, "level"),
           argument_at(invocation, 0) != NULL ? " until it restarts" : "");
}

static int run(struct invocation *invocation)
{
    const char *level = argument_at(invocation, 0);
    struct encoder path = {0};
    path_add(&path, "/api/log-level", NULL, NULL);
    if (level == NULL)
        return client_ask(invocation, "GET", &path, NULL, show);
    return client_ask(invocation, "PATCH", &path, json_pack("{s:s}", "level", level), show);
}

const struct subcommand command_log_level = {
    .name = "log-level",
    .summary = "show or change the log level of a running node",
    .detail = "LEVEL is debug, info, warn or error. It applies only to the node at --url, and "
              "ends when that node restarts. It needs the role admin.",
    .arguments = "[LEVEL]",
    .argument_member = "level",
    .example = "postoffice log-level debug --url http://node2.example:4000",
    .uses_api = true,
    .run = run,
};
