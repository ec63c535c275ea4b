/* The naive model of collapse_seconds: which messages the index of keys must have, and which message
 * supersedes another one. */
#include "naive_compare.h"

#include "storage/query/view.h"

enum { INDEXED_AT_ONCE = 1000 }; /* A step of the store indexes at least so many positions. */

void naive_choose_key_index(struct naive *naive, uint32_t topic_id)
{
    struct naive_topic *topic = &naive->topics[topic_id];
    bool is_needed = false;
    for (uint32_t id = 1; id <= naive->publisher_count; id++) {
        const struct naive_publisher *publisher = &naive->publishers[id];
        is_needed |= publisher->exists && publisher->topic_id == topic_id && publisher->collapses;
    }
    if (!is_needed)
        topic->keys_from = 0;
    else if (topic->keys_from == 0)
        topic->keys_from = naive->sequence + 1;
}

bool naive_indexes_at_once(const struct naive *naive, uint32_t id)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    return publisher->reorder_from != 0 ||
           naive->topics[publisher->topic_id].keys_from < publisher->next + INDEXED_AT_ONCE;
}

struct command_result naive_index_keys(struct naive *naive, uint32_t id)
{
    const struct naive_publisher *publisher = naive_find(naive, id);
    if (publisher == NULL || (!publisher->collapses && publisher->reorder_from == 0))
        return naive_answer(naive, ERR_STALE);
    struct naive_topic *topic = &naive->topics[publisher->topic_id];
    if (publisher->reorder_from != 0) {
        struct command_result result = naive_answer(naive, 0);
        result.count = publisher->collapses && topic->keys_from > publisher->next;
        naive_reorder_step(naive, id);
        return result;
    }
    if (naive_indexes_at_once(naive, id) && topic->keys_from > publisher->next)
        topic->keys_from = publisher->next;
    return naive_answer(naive, 0);
}

static bool is_sent_with_key(const struct naive *naive, uint32_t publisher_id, uint64_t position,
                             uint64_t key)
{
    if (!naive_has(naive, publisher_id, position))
        return false;
    enum naive_status status = naive_shown(naive, publisher_id, position);
    return naive->messages[naive->at[position]].key == key &&
           !naive_excludes(naive, publisher_id, position) && status != NAIVE_FILTERED &&
           status != NAIVE_DISCARDED;
}

/* Below `keys_from` the store may miss a successor, but it never names a wrong one. */
bool naive_successor_equal(const struct comparison *c, uint32_t publisher_id, uint64_t id,
                           const struct explain *got)
{
    const struct naive *naive = c->naive;
    const struct naive_message *message = &naive->messages[id];
    uint64_t latest = 0;
    bool may_be_superseded = naive->publishers[publisher_id].collapses && message->key != 0 &&
                             (got->reason == REASON_FILTERED || got->reason == REASON_SUPERSEDED) &&
                             !naive_excludes(naive, publisher_id, message->position);
    for (uint64_t p = message->position + 1; may_be_superseded && p <= naive->sequence; p++)
        if (is_sent_with_key(naive, publisher_id, p, message->key))
            latest = p;
    if (latest == 0 || latest >= naive->topics[message->topic_id].keys_from)
        SAME("successor", publisher_id, id, got->successor_id, naive->at[latest]);
    else if (got->successor_id != 0)
        SAME("fitting successor", publisher_id, id,
             is_sent_with_key(naive, publisher_id, naive->messages[got->successor_id].position,
                              message->key),
             true);
    return true;
}

bool naive_keys_are_indexed(const struct comparison *c)
{
    const struct naive *naive = c->naive;
    for (uint64_t id = 1; id <= naive->sequence; id++) {
        const struct naive_message *message = &naive->messages[id];
        const struct naive_topic *topic = &naive->topics[message->topic_id];
        if (!topic->exists || topic->keys_from == 0 || message->position < topic->keys_from ||
            message->key == 0 || message->gone)
            continue;
        struct key key = key_of_key_index(message->topic_id, message->key, message->position);
        struct slice content;
        SAME("row of kidx", message->topic_id, message->position,
             record_get(&c->view->transaction, DATABASE_KEY_INDEX, key_slice(&key), &content, NULL),
             0);
    }
    return true;
}
