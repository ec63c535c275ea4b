#include "needed_level.h"

#include <stdio.h>
#include <unistd.h>

/* Released commands send the options of lower levels unchecked, and scripts may rely on that. */
enum { FIRST_CHECKED_LEVEL = 9 };
/* A leader raises the level within a second of when it can. */
enum { RETRIES = 12, RETRY_US = 100 * 1000 };

static bool is_empty(const json_t *value)
{
    return value == NULL || json_is_null(value) ||
           (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

/* Returns the level of the body's kind of inbox, as an option; NULL: it needs no check. */
static const struct option_info *new_inbox(const json_t *body)
{
    const char *const *words = topic_option_find("inbox")->words;
    for (unsigned kind = 0; words[kind] != NULL; kind++)
        if (strcmp(words[kind], json_text_of(body, "inbox")) == 0)
            return topic_options_too_new(&(struct topic_options){.inbox.kind = kind},
                                         FIRST_CHECKED_LEVEL - 1);
    return NULL;
}

const struct option_info *needed_level_find(const struct option_table *table, const json_t *body,
                                            const struct option_info *newest)
{
    const struct option_info *inbox = table == &topic_option_table ? new_inbox(body) : NULL;
    if (inbox != NULL && (newest == NULL || inbox->level > newest->level))
        newest = inbox;
    OPTIONS_FOREACH (option, *table)
        if (option->name != NULL && option->level >= FIRST_CHECKED_LEVEL &&
            (newest == NULL || option->level > newest->level) &&
            !is_empty(json_object_get(body, option->name)))
            newest = option;
    return newest;
}

static struct answer get(struct client *client, const char *path)
{
    return client_call(client,
                       &(struct client_request){.method = "GET", .path = path, .any_body = true});
}

/* Unlike /api/cluster, the session is open to every role. But a node that has just started returns
 * it before it knows the level. A list waits for a leader, as the change itself would. */
static struct answer wait_for_level(struct client *client, uint32_t level)
{
    for (int retries = 0;; retries++) {
        struct answer answer = get(client, "/api/session");
        if (json_object_get(answer.json, "level") == NULL ||
            json_count_of(answer.json, "level") >= level || retries == RETRIES)
            return answer;
        answer = get(client, "/api/topics?limit=1");
        if (answer.status != 200)
            return answer;
        usleep(RETRY_US);
    }
}

bool needed_level_check(const struct invocation *invocation, const struct option_info *newest)
{
    if (newest == NULL)
        return true;
    struct client *client = client_new(invocation);
    struct answer answer = wait_for_level(client, newest->level);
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

bool needed_level_ask(const struct invocation *invocation, uint32_t *ret_level)
{
    struct client *client = client_new(invocation);
    struct answer answer = get(client, "/api/topics?limit=1");
    if (answer.status == 200)
        answer = get(client, "/api/session");
    *ret_level = (uint32_t)json_count_of(answer.json, "level");
    bool is_known = answer.status == 200 || answer.status == 404;
    if (!is_known)
        client_report(client, invocation, &answer);
    client_free(client);
    return is_known;
}
