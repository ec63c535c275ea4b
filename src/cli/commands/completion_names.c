/* `postoffice completion topics` and `publishers` print the names that a running node has.
 *
 * The user has pressed the tab key and is waiting, so the timeout is short. The shells' scripts
 * discard standard error. */
#include "completion.h"

#include "src/cli/client/client.h"
#include "src/cli/term/terminal.h"

#include <stdio.h>

enum { TIMEOUT_MS = 1500 };

/* Prints a line for each entry of the first page: a name, and optionally a tab and a
 * description. */
static int print_names(const struct invocation *invocation, const char *path,
                       void (*add)(struct encoder *line, const json_t *entry))
{
    struct client *client = client_new(invocation);
    client_set_timeout(client, TIMEOUT_MS);
    struct answer answer =
        client_call(client, &(struct client_request){.method = "GET", .path = path});
    size_t i;
    json_t *entry;
    if (answer.status != 200)
        client_report(client, invocation, &answer);
    json_array_foreach(json_object_get(answer.json, "data"), i, entry)
    {
        struct encoder line = {0};
        add(&line, entry);
        puts(encoder_text(&line));
        encoder_close(&line);
    }
    int status = answer.status == 200 ? STATUS_DONE : STATUS_FAILED;
    client_free(client);
    return status;
}

static void add_topic(struct encoder *line, const json_t *topic)
{
    terminal_escape(line, slice_text(json_text_of(topic, "name")));
}

static int run_topics(struct invocation *invocation)
{
    return print_names(invocation, "/api/topics?limit=1000", add_topic);
}

const struct subcommand command_completion_topics = {
    .name = "topics",
    .summary = "print the names of topics, as completions offer them",
    .example = "postoffice completion topics",
    .uses_api = true,
    .run = run_topics,
};

static void add_described(struct encoder *line, const json_t *publisher, const char *member)
{
    value_format(line, VALUE_WORD, json_object_get(publisher, member));
    encoder_u8(line, '\t');
    terminal_escape(line, slice_text(json_text_of(publisher, "topic")));
    encoder_print(line, " to ");
    terminal_escape(line, slice_text(json_text_of(publisher, "target")));
}

static void add_publisher(struct encoder *line, const json_t *publisher)
{
    add_described(line, publisher, "id");
    if (json_is_string(json_object_get(publisher, "name"))) {
        encoder_u8(line, '\n');
        add_described(line, publisher, "name");
    }
}

static int run_publishers(struct invocation *invocation)
{
    return print_names(invocation, "/api/publishers?limit=1000", add_publisher);
}

const struct subcommand command_completion_publishers = {
    .name = "publishers",
    .summary = "print the ids and names of publishers, as completions offer them",
    .example = "postoffice completion publishers",
    .uses_api = true,
    .run = run_publishers,
};
