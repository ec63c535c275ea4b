#include "needed_level.h"

#include <stdio.h>

/* Released commands send the options of lower levels unchecked, and scripts may rely on that. */
enum { FIRST_CHECKED_LEVEL = 9 };

static bool is_empty(const json_t *value)
{
    return value == NULL || json_is_null(value) ||
           (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

const struct option_info *needed_level_find(const struct option_table *table, const json_t *body,
                                            const struct option_info *newest)
{
    OPTIONS_FOREACH (option, *table)
        if (option->name != NULL && option->level >= FIRST_CHECKED_LEVEL &&
            (newest == NULL || option->level > newest->level) &&
            !is_empty(json_object_get(body, option->name)))
            newest = option;
    return newest;
}

/* Unlike /api/cluster, the session is open to every role. */
bool needed_level_check(const struct invocation *invocation, const struct option_info *newest)
{
    if (newest == NULL)
        return true;
    struct client *client = client_new(invocation);
    struct answer answer = client_call(
        client,
        &(struct client_request){.method = "GET", .path = "/api/session", .any_body = true});
    bool is_reached = answer.status == 200 && json_count_of(answer.json, "level") >= newest->level;
    if (answer.status != 200)
        client_report(client, invocation, &answer);
    else if (!is_reached)
        fprintf(stderr, "postoffice: nothing was changed: %s\n", newest->too_new);
    client_free(client);
    return is_reached;
}

bool needed_level_allows(const struct invocation *invocation, const struct option_table *table,
                         const json_t *body)
{
    return needed_level_check(invocation, needed_level_find(table, body, NULL));
}
