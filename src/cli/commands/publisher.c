/* `postoffice publisher` and its short subcommands. */
#include "publisher.h"

#include "src/cli/client/client.h"
#include "src/cli/client/outcome.h"
#include "src/cli/client/path.h"

#include <stdio.h>

const char list_publishers_command[] = "postoffice publisher list";

struct encoder publisher_path(const struct invocation *invocation, const char *after)
{
    struct encoder path = {0};
    path_add(&path, "/api/publishers/", argument_at(invocation, 0), after);
    return path;
}

/* ---- list, show ---- */

/* Scripts read columns by position, so add new ones just before the last. */
static const struct grid_column columns[] = {
    {"ID", "id", VALUE_WORD, 0},
    {"TOPIC", "topic", VALUE_NAME, 1},
    {"TARGET", "target", VALUE_NAME, 0},
    {"STATE", "state", VALUE_STATE, 0},
    {"BACKLOG", "backlog", VALUE_NUMBER, 0},
    {"OLDEST", "oldest_undelivered_at", VALUE_AGE, 3},
    {"DEAD", "dead", VALUE_NUMBER, 4},
    {"RATE/S", "rate_per_second", VALUE_NUMBER, 6},
    {"RETRYING", "retrying", VALUE_NUMBER, 7},
    {"IN/S", "published_per_second", VALUE_NUMBER, 8},
    {"LATENCY MS", "latency_ms", VALUE_NUMBER, 9},
    {"LAST ERROR", "last_error.text", VALUE_TEXT, 5},
    {NULL, NULL, VALUE_TEXT, 0},
};

static int list(struct invocation *invocation)
{
    struct encoder path = {0};
    path_add(&path, "/api/publishers", NULL, NULL);
    bool filtered = flag_given(invocation, "topic") || flag_given(invocation, "state") ||
                    flag_given(invocation, "q");
    return client_list(invocation, &path, columns,
                       filtered
                           ? "no publisher matches"
                           : "there are no publishers: `postoffice publisher create' makes one");
}

static const struct flag filter_flags[] = {
    {.name = "topic",
     .since = 2,
     .letter = 't',
     .kind = FLAG_TEXT,
     .value = "NAME",
     .place = PLACE_QUERY,
     .help = "publishers of this topic"},
    {.name = "state",
     .letter = 's',
     .kind = FLAG_CHOICE,
     .value = "active|paused|throttled|circuit_open",
     .place = PLACE_QUERY,
     .repeated = true,
     .help = "publishers in this state; repeatable, for any of them"},
    {.name = "q",
     .letter = 'q',
     .kind = FLAG_TEXT,
     .value = "TEXT",
     .place = PLACE_QUERY,
     .help = "this text is part of the topic, target or description"},
    {.name = "sort",
     .kind = FLAG_CHOICE,
     .value = "id|oldest_undelivered_at|backlog|dead",
     .place = PLACE_QUERY,
     .help = "the order (default: id)"},
    {.include = list_flags},
    {.name = NULL},
};

static const struct subcommand command_list = {
    .name = "list",
    .summary = "list the publishers with their backlogs",
    .detail = "A publisher must match all filters. --sort oldest_undelivered_at begins with the "
              "one that is held up longest.",
    .flags = filter_flags,
    .example = "postoffice publisher list --topic orders --state circuit_open\n"
               "postoffice publisher list --sort oldest_undelivered_at",
    .uses_api = true,
    .run = list,
};

static int show(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, NULL);
    return client_ask(invocation, "GET", &path, NULL, publisher_show);
}

static const struct subcommand command_show = {
    .name = "show",
    .summary = "show one publisher: its options, state and last error",
    .arguments = "ID",
    .example = "postoffice publisher show 3",
    .uses_api = true,
    .list_command = list_publishers_command,
    .run = show,
};

/* ---- pause, rotate-secret ---- */

static void show_paused(const struct invocation *invocation, const json_t *data)
{
    outcome_print(data, "publisher %s is paused; %lld messages wait for it",
                  argument_at(invocation, 0), json_count_of(data, "backlog"));
}

static int pause_it(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, "/pause");
    return client_ask(invocation, "POST", &path, flag_body(invocation), show_paused);
}

static const struct flag pause_flags[] = {
    {.name = "reason",
     .kind = FLAG_TEXT,
     .value = "TEXT",
     .place = PLACE_BODY,
     .help = "reason for the pause, shown with the publisher"},
    {.name = NULL},
};

static const struct subcommand command_pause = {
    .name = "pause",
    .summary = "hold a publisher's messages until it is resumed",
    .arguments = "ID",
    .flags = pause_flags,
    .example = "postoffice publisher pause 3 --reason 'release of the shop'",
    .uses_api = true,
    .list_command = list_publishers_command,
    .run = pause_it,
};

static void show_secret(const struct invocation *invocation, const json_t *data)
{
    struct encoder secret = {0};
    (void)invocation;
    value_format(&secret, VALUE_WORD, json_object_get(data, "secret"));
    printf("%s\n", encoder_text(&secret));
    fputs("(shown only once; the old secret also signs for 24 hours)\n", stderr);
    encoder_close(&secret);
}

static int rotate(struct invocation *invocation)
{
    struct encoder path = publisher_path(invocation, "/rotate-secret");
    return client_ask(invocation, "POST", &path, NULL, show_secret);
}

static const struct subcommand command_rotate = {
    .name = "rotate-secret",
    .summary = "give a publisher a new secret and print it",
    .arguments = "ID",
    .example = "postoffice publisher rotate-secret 3",
    .uses_api = true,
    .list_command = list_publishers_command,
    .run = rotate,
};

static const struct subcommand *const children[] = {&command_list,
                                                    &command_show,
                                                    &command_publisher_errors,
                                                    &command_publisher_create,
                                                    &command_publisher_change,
                                                    &command_pause,
                                                    &command_publisher_resume,
                                                    &command_publisher_test,
                                                    &command_rotate,
                                                    &command_publisher_discard,
                                                    &command_publisher_delete,
                                                    NULL};

const struct subcommand command_publisher = {
    .name = "publisher",
    .summary = "list and change publishers",
    .children = children,
};
