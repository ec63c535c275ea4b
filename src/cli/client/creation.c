#include "creation.h"

#include "storage/model/model.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CONFLICT = 409 };

static bool has_mask(const json_t *shown)
{
    char *text = shown == NULL ? NULL : json_tree_text(shown);
    bool masked = text != NULL && strstr(text, SECRET_MASK) != NULL;
    free(text);
    return masked;
}

/* Only the node can compare secrets. One that is too old for that counts as a difference. */
static bool has_secrets(struct client *client, const char *path, const json_t *secrets)
{
    char *text = json_tree_text(secrets);
    const struct client_request request = {
        .method = "POST", .path = path, .body = slice_text(text)};
    const json_t *changes = json_below(client_call(client, &request).json, "data.changes");
    free(text);
    return json_is_array(changes) && json_array_size(changes) == 0;
}

/* Returns whether the existing object has the requested options. `from_now` is ignored, because the
 * API does not show it. */
static bool matches_request(struct client *client, const char *compare_path, const json_t *found,
                            json_t *body)
{
    json_t *secrets = json_object(), *value;
    const char *name;
    bool same = true;
    json_object_foreach(body, name, value)
    {
        const json_t *shown = json_object_get(found, name);
        if (strcmp(name, "from_now") == 0 || json_equal(value, shown))
            continue;
        same &= has_mask(shown);
        json_object_set(secrets, name, value);
    }
    same = same && (json_object_size(secrets) == 0 || has_secrets(client, compare_path, secrets));
    json_decref(secrets);
    return same;
}

/* Returns the existing object if it matches the request, or NULL. The caller releases it. */
static json_t *find(struct client *client, const struct creation *creation)
{
    const struct client_request request = {.method = "GET", .path = creation->existing};
    json_t *data = json_incref(json_object_get(client_call(client, &request).json, "data"));
    json_t *found = NULL;
    bool is_one = json_is_object(data);
    for (size_t i = 0; found == NULL && i < (is_one ? 1 : json_array_size(data)); i++) {
        json_t *each = is_one ? data : json_array_get(data, i);
        struct encoder path = {0};
        if (is_one)
            encoder_print(&path, "%s/compare", creation->existing);
        else
            encoder_print(&path, "%s/%lld/compare", creation->path, json_count_of(each, "id"));
        if (matches_request(client, encoder_text(&path), each, creation->body))
            found = json_incref(each);
        encoder_close(&path);
    }
    json_decref(data);
    return found;
}

static void print_json(json_t *found)
{
    json_t *whole = json_pack("{s:O}", "data", found);
    char *text = json_tree_text(whole);
    answer_print(&(struct answer){.body = slice_text(text)});
    free(text);
    json_decref(whole);
}

/* Handles an error response and returns the exit status. */
static int handle_refusal(struct client *client, const struct invocation *invocation,
                          struct creation creation, const struct answer *refusal)
{
    char holder[64];
    long long holder_id = json_count_of(refusal->json, "publisher_id");
    snprintf(holder, sizeof holder, "/api/publishers/%lld", holder_id);
    if (holder_id != 0)
        creation.existing = holder;
    struct answer kept = *refusal;
    json_t *json = json_incref((json_t *)(uintptr_t)refusal->json);
    json_t *found = refusal->status == CONFLICT ? find(client, &creation) : NULL;
    kept.json = json;
    if (found == NULL)
        client_report(client, invocation, &kept);
    else if (flag_given(invocation, "json"))
        print_json(found);
    else
        creation.show_found(invocation, found);
    if (found == NULL && kept.status == CONFLICT && creation.on_conflict != NULL)
        creation.on_conflict(client, invocation, &creation);
    int status = found == NULL ? STATUS_FAILED : STATUS_DONE;
    json_decref(found);
    json_decref(json);
    return status;
}

int creation_run(const struct invocation *invocation, const struct creation *creation)
{
    char *text = json_tree_text(creation->body);
    struct client *client = client_new(invocation);
    int status = STATUS_DONE;
    const struct client_request request = {
        .method = "POST",
        .path = creation->preview_path != NULL ? creation->preview_path : creation->path,
        .body = slice_text(text)};
    struct answer answer = client_call(client, &request);
    bool good = answer.status >= 200 && answer.status <= 299;
    if (!good)
        status = handle_refusal(client, invocation, *creation, &answer);
    else if (flag_given(invocation, "json"))
        answer_print(&answer);
    else
        creation->show(invocation, json_object_get(answer.json, "data"));
    if (good) {
        (void)output_flush();
        client_warn(invocation, &answer);
    }
    client_free(client);
    free(text);
    json_decref(creation->body);
    return status;
}
