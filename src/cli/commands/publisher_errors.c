/* `postoffice publisher errors` lists why recent attempts failed. */
#include "publisher.h"

#include "src/cli/client/client.h"
#include "src/cli/term/terminal.h"

#include <stdio.h>

static const struct grid_column columns[] = {
    {"CLASS", "class", VALUE_WORD, 0},         {"STATUS", "status", VALUE_NUMBER, 0},
    {"ATTEMPTS", "attempts", VALUE_NUMBER, 0}, {"DEAD", "dead", VALUE_NUMBER, 0},
    {"FIRST", "first_at", VALUE_AGE, 2},       {"LAST", "last_at", VALUE_AGE, 0},
    {"LAST ANSWER", "text", VALUE_TEXT, 1},    {NULL, NULL, VALUE_TEXT, 0},
};

/* The answer is what a person looks for, so it stands whole below its row. */
static void print_with_answers(const json_t *rows)
{
    enum { CLASS_WIDTH = 8, COUNT_WIDTH = 8, ANSWER = 6 };
    struct grid_column others[ANSWER + 1] = {{0}};
    struct grid grid = {.columns = memcpy(others, columns, ANSWER * sizeof *columns),
                        .widths = {[0] = CLASS_WIDTH, [3] = COUNT_WIDTH}};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        struct encoder answer = {0}, lines = {0};
        json_t *row = json_array_get(rows, i), *one = json_pack("[O]", row);
        grid_rows(&grid, one);
        encoder_print(&answer, "The error message was: ");
        value_format(&answer, VALUE_TEXT, json_object_get(row, "text"));
        if (json_string_length(json_object_get(row, "text")) > 0)
            terminal_wrap(&lines, encoder_slice(&answer), 2, 2);
        fputs(encoder_text(&lines), stdout);
        encoder_close(&answer);
        encoder_close(&lines);
        json_decref(one);
    }
}

static void show_errors(const struct invocation *invocation, const json_t *data)
{
    (void)invocation;
    if (json_array_size(data) == 0)
        fputs("no attempt has failed in the last 24 hours\n", stderr);
    else if (terminal_is_output())
        print_with_answers(data);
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
    .uses_api = true,
    .list_command = list_publishers_command,
    .run = errors,
};
