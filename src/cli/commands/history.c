/* `postoffice history` lists recent events. */
#include "src/cli/client/client.h"
#include "src/cli/client/path.h"

static const struct grid_column columns[] = {
    {"AT", "at", VALUE_TIME, 0},
    {"WHAT", "type", VALUE_WORD, 0},
    {"", "action", VALUE_WORD, 0},
    {"TOPIC", "topic", VALUE_NAME, 1},
    {"PUBLISHER", "publisher", VALUE_TEXT, 2},
    {"NODE", "node", VALUE_WORD, 5},
    {"WHO", "who", VALUE_NAME, 4},
    {"DETAIL", "detail", VALUE_TEXT, 3},
    {NULL, NULL, VALUE_TEXT, 0},
};

static int list(struct invocation *invocation)
{
    struct encoder path = {0};
    path_add(&path, "/api/history", NULL, NULL);
    return client_list(invocation, &path, columns, "no event matches");
}

static const struct flag flags[] = {
    {.name = "topic",
     .letter = 't',
     .kind = FLAG_TEXT,
     .value = "NAME",
     .place = PLACE_QUERY,
     .help = "only this topic and its publishers"},
    {.name = "publisher",
     .letter = 'p',
     .kind = FLAG_PUBLISHER,
     .value = "ID",
     .place = PLACE_QUERY,
     .help = "only this publisher"},
    {.name = "type",
     .kind = FLAG_CHOICE,
     .value = "topic|publisher|circuit|leader|secrets",
     .place = PLACE_QUERY,
     .help = "only events of this kind"},
    {.name = "from",
     .kind = FLAG_TIME,
     .value = "TIME",
     .place = PLACE_QUERY,
     .help = "only from this time on, such as 2026-01-31T09:00:00Z, or 1h for an hour ago"},
    {.name = "to",
     .kind = FLAG_TIME,
     .value = "TIME",
     .place = PLACE_QUERY,
     .help = "only up to this time"},
    {.include = list_flags},
    {.name = NULL},
};

const struct subcommand command_history = {
    .name = "history",
    .summary = "list what has happened in the last 30 days, newest first",
    .detail = "Topics and publishers that were created, changed, paused or deleted, circuit "
              "breakers that opened or closed, and leaders.",
    .flags = flags,
    .example = "postoffice history --topic orders --type circuit",
    .uses_api = true,
    .run = list,
};
