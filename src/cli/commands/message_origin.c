#include "message_origin.h"

#include "base/clock.h"
#include "base/public_id.h"
#include "src/cli/args/suggestion.h"
#include "src/cli/client/path.h"

#include <assert.h>
#include <stdio.h>

enum {
    /* No index has the origin ids, and a mistyped id must not make a large store read all it has. */
    SEARCH_MS = 3000,
    COPIES_SHOWN = 10,
    ID_TEXT_SIZE = 24,
};
static_assert((int)ID_TEXT_SIZE <= (int)TIME_TEXT_SIZE, "a flag's value can hold an id");

static struct answer get(struct client *client, struct encoder *path)
{
    struct answer answer =
        client_call(client, &(struct client_request){.method = "GET", .path = encoder_text(path)});
    encoder_close(path);
    return answer;
}

/* Appends up to `most` messages with this origin id, newest first. Returns false if the search has
 * ended early. */
static bool search(struct client *client, const char *origin_id, size_t most, json_t *copies)
{
    uint64_t until_ms = clock_ms() + SEARCH_MS;
    const char *cursor = NULL;
    do {
        struct encoder path = {0};
        encoder_print(&path, "/api/messages?limit=%zu&deliveries=1", most);
        path_query(&path, "origin_id", origin_id);
        if (cursor != NULL)
            path_query(&path, "cursor", cursor);
        struct answer page = get(client, &path);
        if (page.status != 200)
            return page.status == 400; /* It is no valid origin id. */
        json_array_extend(copies, json_object_get(page.json, "data"));
        cursor = json_string_value(json_object_get(page.json, "next_cursor"));
        if (cursor == NULL || json_array_size(copies) >= most)
            return true;
    } while (clock_ms() < until_ms);
    return false;
}

static void refuse(const char *origin_id, const json_t *copies)
{
    size_t i;
    json_t *copy;
    fprintf(stderr, "postoffice: nothing was changed, because %s %s:\n", origin_id,
            json_array_size(copies) > 1 ? "matches several messages"
                                        : "may match other messages besides this one");
    json_array_foreach(copies, i, copy)
    {
        fprintf(stderr, "  message %lld of the topic %s\n", json_count_of(copy, "id"),
                json_text_of(copy, "topic"));
    }
    fputs("  Name one by its number.\n", stderr);
}

static bool has_sites(struct client *client)
{
    struct encoder path = {};
    encoder_print(&path, "/api/links?limit=1");
    return json_array_size(json_object_get(get(client, &path).json, "data")) > 0;
}

/* Returns the id of the site's message at this cluster; 0: none was found; -1: it has refused. */
static long long find_copy(struct client *client, const char *origin_id, enum message_use use)
{
    json_t *copies = json_array();
    bool is_complete = search(client, origin_id, use == MESSAGE_READ ? 1 : COPIES_SHOWN, copies);
    long long id = json_count_of(json_array_get(copies, 0), "id");
    if (json_array_size(copies) > 1 || (id != 0 && !is_complete)) {
        refuse(origin_id, copies);
        id = -1;
    }
    if (!is_complete)
        suggest(stderr,
                "postoffice: if the message has come from a site, "
                "`postoffice search --origin-id %s' looks further\n",
                origin_id);
    else if (id == 0 && has_sites(client))
        suggest(stderr, "postoffice: a message of a site is unknown here until it has arrived, and "
                        "`postoffice link list' shows which sites are silent\n");
    json_decref(copies);
    return id;
}

/* Returns the message's id at this cluster if `text` is a public id; 0: it is none, or names nothing
 * that the token may read; -1: the command cannot go on. */
static long long resolve(const struct invocation *invocation, const char *text,
                         enum message_use use, bool *ret_is_copy)
{
    *ret_is_copy = false;
    if (text == NULL || !public_id_parse(slice_text(text), &(uint64_t){0}, &(uint64_t){0}))
        return 0;
    struct client *client = client_new(invocation);
    struct encoder path = {0};
    path_add(&path, "/api/messages/", text, NULL);
    struct answer answer = get(client, &path);
    long long id = json_count_of(json_object_get(answer.json, "data"), "id");
    if (answer.status == 404) {
        id = find_copy(client, text, use);
        *ret_is_copy = id > 0;
    } else if (answer.status == 0) {
        client_report(client, invocation, &answer);
        id = -1;
    }
    client_free(client);
    return id;
}

bool message_resolve_argument(struct invocation *invocation, enum message_use use)
{
    static char text[ID_TEXT_SIZE];
    bool is_copy;
    long long id = resolve(invocation, argument_at(invocation, 0), use, &is_copy);
    if (is_copy) {
        snprintf(text, sizeof text, "%lld", id);
        invocation->arguments[0] = text;
    }
    return id >= 0;
}

bool message_resolve_range(struct invocation *invocation)
{
    for (unsigned i = 0; i < invocation->value_count; i++) {
        struct invocation_value *value = &invocation->values[i];
        bool is_copy;
        if (value->flag->kind != FLAG_ID_OR_TIME || value->flag->place != PLACE_BODY)
            continue;
        long long id = resolve(invocation, value->text, MESSAGE_CHANGE, &is_copy);
        if (id < 0)
            return false;
        if (id > 0) {
            snprintf(value->time, sizeof value->time, "%lld", id);
            value->text = value->time;
        }
    }
    return true;
}
