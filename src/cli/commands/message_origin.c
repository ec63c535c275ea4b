#include "message_origin.h"

#include "base/clock.h"
#include "base/public_id.h"
#include "src/cli/client/path.h"

#include <stdio.h>

/* No index has the origin ids, and a mistyped id must not make a large store read all it has. */
enum { SEARCH_MS = 3000 };

static struct answer get(struct client *client, struct encoder *path)
{
    struct answer answer =
        client_call(client, &(struct client_request){.method = "GET", .path = encoder_text(path)});
    encoder_close(path);
    return answer;
}

static struct answer get_message(struct client *client, const char *id)
{
    struct encoder path = {0};
    path_add(&path, "/api/messages/", id, NULL);
    return get(client, &path);
}

/* Returns the message's id at this cluster; 0: none was found. An older node refuses the search. */
static long long search(struct client *client, const char *origin_id)
{
    uint64_t until_ms = clock_ms() + SEARCH_MS;
    const char *cursor = NULL;
    do {
        struct encoder path = {0};
        path_add(&path, "/api/messages?limit=1&deliveries=1", NULL, NULL);
        path_query(&path, "origin_id", origin_id);
        if (cursor != NULL)
            path_query(&path, "cursor", cursor);
        struct answer page = get(client, &path);
        if (page.status == 400)
            return 0;
        if (page.status != 200)
            break;
        const json_t *found = json_array_get(json_object_get(page.json, "data"), 0);
        cursor = json_string_value(json_object_get(page.json, "next_cursor"));
        if (found != NULL || cursor == NULL)
            return json_integer_value(json_object_get(found, "id"));
    } while (clock_ms() < until_ms);
    fprintf(stderr,
            "postoffice: if the message has come from a site, "
            "`postoffice search --origin-id %s' looks further\n",
            origin_id);
    return 0;
}

struct answer message_get_by_any_id(struct client *client, const char *id)
{
    char own_id[24];
    struct answer answer = get_message(client, id);
    if (answer.status != 404 || !public_id_parse(slice_text(id), &(uint64_t){0}, &(uint64_t){0}))
        return answer;
    long long found = search(client, id);
    snprintf(own_id, sizeof own_id, "%lld", found);
    /* The search has replaced the first answer. */
    return get_message(client, found != 0 ? own_id : id);
}
