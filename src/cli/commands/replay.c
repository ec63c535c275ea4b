/* `postoffice replay` sends settled messages again. */
#include "replay.h"
#include "search.h"
#include "src/cli/client/client.h"
#include "src/cli/client/outcome.h"
#include "src/cli/client/path.h"
#include "src/cli/term/terminal.h"

#include <stdio.h>
#include <string.h>

static struct encoder path_of(const char *identity)
{
    struct encoder path = {0};
    path_add(&path, "/api/replays/", identity, NULL);
    return path;
}

static void show_replay(const struct invocation *invocation, const json_t *data)
{
    (void)invocation;
    details_print(data, NULL);
}

/* ---- start ---- */

static void show_started(const struct invocation *invocation, const json_t *data)
{
    if (json_count_of(data, "outside_filter") > 0)
        fprintf(stderr,
                "warning: the publisher's filter excludes %lld of the messages; --apply-filter "
                "leaves them out\n",
                json_count_of(data, "outside_filter"));
    if (!flag_given(invocation, "dry-run")) {
        outcome_print(data, "replay %lld has started", json_count_of(data, "id"));
        fprintf(stderr, "(`postoffice replay watch %lld' follows it)\n", json_count_of(data, "id"));
        return;
    }
    const json_t *sample = json_object_get(data, "sample");
    const char *action = flag_text(invocation, "action");
    bool discards = action != NULL && strcmp(action, "discard") == 0;
    printf("%s%lld message%s would be %s\n",
           json_is_false(json_object_get(data, "complete")) ? "at least " : "",
           json_count_of(data, "matched"),
           json_count_of(data, "matched") == 1 && terminal_is_output() ? "" : "s",
           discards ? "discarded" : "sent again");
    if (json_array_size(sample) > 0) {
        puts("\nsome of them:");
        grid_print(message_columns, sample);
    }
}

static int start(struct invocation *invocation)
{
    struct encoder path = {0};
    const char *action = flag_text(invocation, "action");
    bool discards = action != NULL && strcmp(action, "discard") == 0;
    path_add(&path, "/api/publishers/", argument_at(invocation, 0), "/replay");
    json_t *body = flag_body(invocation);
    if (discards && !flag_given(invocation, "dry-run") && outcome_is_interactive()) {
        struct client *client = client_new(invocation);
        int status = discard_ask(invocation, client, encoder_text(&path), body);
        client_free(client);
        if (status != STATUS_CONTINUE) {
            json_decref(body);
            encoder_close(&path);
            return status;
        }
    }
    return client_ask(invocation, "POST", &path, body, show_started);
}

static const struct flag start_flags[] = {
    {.name = "action",
     .kind = FLAG_CHOICE,
     .value = "send|discard",
     .place = PLACE_BODY,
     .help = "send: send finished messages again (default). discard: discard undelivered messages"},
    {.include = replay_filters},
    {.name = "apply-filter",
     .since = 5,
     .kind = FLAG_SWITCH,
     .place = PLACE_BODY,
     .help = "with --state filtered: leave out what the publisher's present filter excludes, as "
             "all other replays do"},
    {.name = "dry-run",
     .kind = FLAG_SWITCH,
     .place = PLACE_BODY,
     .help = "count them, show some, and change nothing"},
    {.name = NULL},
};

static const struct subcommand command_start = {
    .name = "start",
    .summary = "send a publisher's finished messages again, or discard others",
    .detail = "A message must match all filters. --dry-run shows how many do.",
    .arguments = "PUBLISHER",
    .flags = start_flags,
    .example = "postoffice replay start 3 --from 2026-01-31T09:00:00Z --dry-run\n"
               "postoffice replay start 3 --state dead\n"
               "postoffice replay start 3 --state filtered --apply-filter",
    .uses_api = true,
    .list_command = "postoffice publisher list",
    .run = start,
};

/* ---- list, show, watch, cancel ---- */

static const struct grid_column columns[] = {
    {"ID", "id", VALUE_WORD, 0},
    {"STARTED (UTC)", "started_at", VALUE_TIME, 2},
    {"PUBLISHER", "publisher", VALUE_WORD, 0},
    {"TOPIC", "topic", VALUE_NAME, 1},
    {"ACTION", "action", VALUE_WORD, 4},
    {"STATE", "state", VALUE_STATE, 0},
    {"MATCHED", "matched", VALUE_NUMBER, 0},
    {"DONE", "done", VALUE_NUMBER, 0},
    {"DEAD", "dead", VALUE_NUMBER, 3},
    {"BY", "asked_by", VALUE_NAME, 5},
    {NULL, NULL, VALUE_TEXT, 0},
};

static int list(struct invocation *invocation)
{
    struct encoder path = {0};
    path_add(&path, "/api/replays", NULL, NULL);
    return client_list(invocation, &path, columns, "there are no such replays");
}

static const struct flag filter_flags[] = {
    {.name = "publisher",
     .letter = 'p',
     .kind = FLAG_NUMBER,
     .value = "ID",
     .place = PLACE_QUERY,
     .help = "replays of this publisher"},
    {.name = "state",
     .letter = 's',
     .kind = FLAG_CHOICE,
     .value = "running|done|cancelled",
     .place = PLACE_QUERY,
     .repeated = true,
     .help = "replays in this state; repeatable, for any of them"},
    {.include = list_flags},
    {.name = NULL},
};

static const struct subcommand command_list = {
    .name = "list",
    .summary = "list replays, newest first",
    .flags = filter_flags,
    .example = "postoffice replay list --state running",
    .uses_api = true,
    .run = list,
};

static int show(struct invocation *invocation)
{
    struct encoder path = path_of(argument_at(invocation, 0));
    return client_ask(invocation, "GET", &path, NULL, show_replay);
}

static const struct subcommand command_show = {
    .name = "show",
    .summary = "show the progress of a replay",
    .arguments = "ID",
    .example = "postoffice replay show 5",
    .uses_api = true,
    .list_command = "postoffice replay list",
    .run = show,
};

static int watch(struct invocation *invocation)
{
    struct encoder path = path_of(argument_at(invocation, 0));
    struct client *client = client_new(invocation);
    struct answer answer = replay_watch(client, encoder_text(&path), false);
    if (answer.status != 200)
        client_report(client, invocation, &answer);
    else if (flag_given(invocation, "json"))
        answer_print(&answer);
    else
        details_print(json_object_get(answer.json, "data"), NULL);
    int status = answer.status == 200 ? STATUS_DONE : STATUS_FAILED;
    client_free(client);
    encoder_close(&path);
    return status;
}

static const struct subcommand command_watch = {
    .name = "watch",
    .summary = "follow a replay until it has ended",
    .arguments = "ID",
    .example = "postoffice replay watch 5",
    .uses_api = true,
    .list_command = "postoffice replay list",
    .run = watch,
};

static void show_cancelled(const struct invocation *invocation, const json_t *data)
{
    outcome_print(data, "replay %s is cancelled; %lld messages were done",
                  argument_at(invocation, 0), json_count_of(data, "done"));
}

static int cancel(struct invocation *invocation)
{
    struct encoder path = path_of(argument_at(invocation, 0));
    return client_ask(invocation, "DELETE", &path, NULL, show_cancelled);
}

static const struct subcommand command_cancel = {
    .name = "cancel",
    .summary = "cancel a replay; messages that it has already matched are still sent",
    .arguments = "ID",
    .example = "postoffice replay cancel 5",
    .uses_api = true,
    .list_command = "postoffice replay list",
    .run = cancel,
};

static const struct subcommand *const children[] = {&command_start, &command_list,   &command_show,
                                                    &command_watch, &command_cancel, NULL};

const struct subcommand command_replay = {
    .name = "replay",
    .summary = "send a publisher's finished messages again, or discard others",
    .children = children,
};
