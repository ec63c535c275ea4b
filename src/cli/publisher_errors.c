/* `postoffice publisher errors` lists why recent attempts failed. */
#include "publisher.h"

#include "client.h"

#include <stdio.h>

static const struct grid_column columns[] = {
    {"CLASS", "class", CELL_WORD, 0},
    {"STATUS", "status", CELL_NUMBER, 0},
    {"ATTEMPTS", "attempts", CELL_NUMBER, 0},
    {"DEAD", "dead", CELL_NUMBER, 0},
    {"FIRST", "first_at", CELL_AGE, 2},
    {"LAST", "last_at", CELL_AGE, 0},
    {"LAST ANSWER", "text", CELL_TEXT, 1},
    {NULL, NULL, CELL_TEXT, 0},
};

static void show_errors(const struct invocation *invocation, const json_t *data)
{
    (void)invocation;
    if (json_array_size(data) == 0)
        fputs("no attempt has failed in the last 24 hours\n", stderr);
    else
        grid_print(columns, data);
}

static int errors(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, "/errors");
    return client_ask(invocation, "GET", &path, NULL, show_errors);
}

const struct subcommand command_publisher_errors = {
    .name = "errors",
    .summary = "list why attempts failed in the last 24 hours",
    .arguments = "ID",
    .example = "postoffice publisher errors 3",
    .talks = true,
    .lists = lists_publishers,
    .run = errors,
};
