#include "publisher_id.h"

#include "base/process_exit.h"
#include "base/setting_text.h"
#include "client.h"
#include "path.h"
#include "src/cli/args/suggestion.h"
#include "src/definitions/definitions.h"

#include <stdio.h>

static bool collect(void *rows, const json_t *row)
{
    return json_array_append(rows, (json_t *)row) == 0;
}

/* Customers choose their names freely, so yours comes first. But one who sees both in its own topic
 * may mean either. */
static const json_t *choose(const json_t *rows)
{
    const json_t *own = NULL, *row;
    size_t i;
    json_array_foreach(rows, i, row)
    {
        if (json_array_size(rows) == 1 || !definition_is_named_in_topic(row))
            own = row;
    }
    json_array_foreach(rows, i, row)
    {
        if (row != own &&
            (!definition_is_named_in_topic(row) ||
             json_equal(json_object_get(row, "topic"), json_object_get(own, "topic"))))
            return NULL;
    }
    return own;
}

/* Returns 0 after it has reported an error. */
static long long look_up(const struct invocation *invocation, const char *name)
{
    struct client *client = client_new(invocation);
    struct encoder path = {0};
    json_t *rows = json_array();
    path_add(&path, "/api/publishers?name=", name, NULL);
    for (unsigned i = 0; i < invocation->value_count; i++)
        if (strcmp(invocation->values[i].flag->name, "consistency") == 0)
            path_query(&path, "consistency", invocation->values[i].text);
    bool listed = client_each_row(client, invocation, encoder_text(&path), collect, rows);
    long long id = listed ? json_count_of(choose(rows), "id") : 0;
    if (listed && id == 0)
        suggest(stderr,
                "postoffice: %s the name '%s'\n  `postoffice publisher list' shows the names and "
                "ids.\n",
                json_array_size(rows) == 0 ? "no publisher has" : "several publishers have",
                setting_text_shown(name));
    json_decref(rows);
    encoder_close(&path);
    client_free(client);
    return id;
}

const char *publisher_id_of(const struct invocation *invocation, const char *text)
{
    static const char *name;
    static char digits[24];
    if (is_number(text))
        return text;
    if (name != text) {
        long long id = look_up(invocation, text);
        if (id == 0)
            process_exit(STATUS_FAILED);
        snprintf(digits, sizeof digits, "%lld", id);
        name = text;
    }
    return digits;
}
