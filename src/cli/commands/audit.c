/* `postoffice audit` lists who changed what. */
#include "storage/model/audit.h"
#include "src/cli/client/client.h"
#include "src/cli/client/path.h"
#include "src/cli/client/publisher_id.h"

#include <stdio.h>

static const struct grid_column columns[] = {
    {"AT", "at", VALUE_TIME, 0},
    {"WHO", "who", VALUE_NAME, 0},
    {"ACTION", "action", VALUE_WORD, 0},
    {"SUBJECT", "subject", VALUE_NAME, 0},
    {"REQUEST", "request_id", VALUE_TEXT, 1},
    {NULL, NULL, VALUE_TEXT, 0},
};

static int list(struct invocation *invocation)
{
    static const char prefix[] = "publisher/";
    static char by_id[48];
    struct encoder path = {0};
    for (unsigned i = 0; i < invocation->value_count; i++) {
        struct invocation_value *value = &invocation->values[i];
        if (strcmp(value->flag->name, "subject") != 0 ||
            strncmp(value->text, prefix, strlen(prefix)) != 0)
            continue;
        snprintf(by_id, sizeof by_id, "%s%s", prefix,
                 publisher_id_of(invocation, value->text + strlen(prefix)));
        value->text = by_id;
    }
    path_add(&path, "/api/audit", NULL, NULL);
    return client_list(invocation, &path, columns, "no change matches");
}

static const struct flag flags[] = {
    {.name = "who",
     .kind = FLAG_TEXT,
     .value = "NAME",
     .place = PLACE_QUERY,
     .help = "only changes by tokens with this in their name, by anonymous or by system"},
    {.name = "action",
     .kind = FLAG_TEXT,
     .value = "ACTION",
     .place = PLACE_QUERY,
     .help = "only changes of this kind, such as publisher.pause or pause"},
    {.name = "subject",
     .kind = FLAG_TEXT,
     .value = "SUBJECT",
     .place = PLACE_QUERY,
     .help = "only changes to publisher/7 or topic/orders, or to whatever has this in its name or "
             "its topic's"},
    {.include = list_flags},
    {.name = NULL},
};

#define AUDIT_WORD(name, number, text, ...) " " text
const struct subcommand command_audit = {
    .name = "audit",
    .summary = "list who changed what, newest first",
    .detail = "--json shows each change as it was before and after. The actions:" AUDIT_ACTIONS(
        AUDIT_WORD) ".",
    .flags = flags,
    .example = "postoffice audit --subject publisher/3",
    .uses_api = true,
    .run = list,
};
#undef AUDIT_WORD
