/* Parked messages are sent when their key is free again, in the order of their positions:
 *
 *     key is free --> READING --> READY --unpark--> PROPOSED --> first one open
 *                                   ^                                 |
 *                                   +------------ delivered ----------+
 *
 * Under ORDERING_KEY several keys are unparked at once, each with one open sequence. After a change
 * to another ordering, messages that are still parked go before all new ones, in the order of the
 * keys' first positions: as many as may be in flight with ORDERING_NONE, one at a time with
 * ORDERING_STRICT. */
#include "pipeline_internal.h"

#include <stdlib.h>

static bool by_key(const struct pipeline *pipeline)
{
    return pipeline->options.ordering == ORDERING_KEY;
}

static bool strictly(const struct pipeline *pipeline)
{
    return pipeline->options.ordering == ORDERING_STRICT;
}

bool unpark_comes_first(const struct pipeline *pipeline)
{
    return !by_key(pipeline) && pipeline->order.parked > 0;
}

/* ---- Keys ---- */

/* Returns the first key in use from index *at on and sets *at behind it, or returns NULL. */
static struct parked_key *next_key(const struct pipeline *pipeline, uint32_t *at)
{
    while (pipeline->parked.work != NULL && *at < PARKED_KEYS) {
        struct parked_key *key = pipeline->parked.work->keys[(*at)++];
        if (key != NULL && key->state != PARKED_KEY_UNUSED)
            return key;
    }
    return NULL;
}

/* Expects that fewer than PARKED_KEYS are in use. */
static void begin(struct pipeline *pipeline, uint64_t key, uint64_t from)
{
    uint32_t i = 0;
    if (pipeline->parked.work == NULL)
        pipeline->parked.work = memory_new_zeroed(1, sizeof(struct unparking));
    struct parked_key **keys = pipeline->parked.work->keys;
    while (keys[i] != NULL && keys[i]->state != PARKED_KEY_UNUSED)
        i++;
    if (keys[i] == NULL)
        keys[i] = memory_new_zeroed(1, sizeof *keys[i]);
    keys[i]->state = PARKED_KEY_READY;
    keys[i]->key = key;
    keys[i]->from = from;
    pipeline->parked.count++;
}

static void end(struct pipeline *pipeline, struct parked_key *key)
{
    prefetch_queue_empty(&key->messages);
    key->state = PARKED_KEY_UNUSED;
    pipeline->parked.count--;
    order_unpark_end(&pipeline->order, key->key);
}

/* Messages are missing, or a command was refused: the counts are wrong. */
static void end_after_error(struct pipeline *pipeline, struct parked_key *key, uint64_t now_ms)
{
    end(pipeline, key);
    pipeline_recount(pipeline);
    pipeline_back_off(pipeline, now_ms);
}

static void begin_all(struct pipeline *pipeline)
{
    struct order_key *entry;
    if (unpark_comes_first(pipeline) && pipeline->parked.count == 0)
        begin(pipeline, 0, 0);
    while (by_key(pipeline) && pipeline->parked.count < PARKED_KEYS &&
           (entry = order_unpark_begin(&pipeline->order)) != NULL)
        begin(pipeline, entry->key, entry->first_parked);
}

/* ---- Steps ---- */

static bool may_open(const struct pipeline *pipeline, const struct parked_key *key)
{
    const struct order *order = &pipeline->order;
    if (by_key(pipeline)) {
        const struct order_key *entry = order_find(order, key->key);
        return entry != NULL && entry->open == 0 && !order_key_is_blocked(order, entry);
    }
    return !strictly(pipeline) || !pipeline_strict_waits(pipeline);
}

/* Returns whether the key must wait for a retry or a user. Another one gets its place. */
static bool is_blocked(const struct pipeline *pipeline, const struct parked_key *key)
{
    const struct order_key *entry = order_find(&pipeline->order, key->key);
    return by_key(pipeline) && key->state == PARKED_KEY_READY &&
           (entry == NULL || order_key_is_blocked(&pipeline->order, entry));
}

/* Returns how many messages of a key are read, and at most opened, at once. */
static uint32_t read_count(const struct pipeline *pipeline)
{
    return sequence_max(pipeline) > PARKED_READ ? sequence_max(pipeline) : PARKED_READ;
}

static void read_messages(struct pipeline *pipeline, struct parked_key *key,
                          struct pipeline_effects *effects)
{
    key->state = PARKED_KEY_READING;
    effects->parked_reads = pipeline->parked.work->parked_reads;
    effects->parked_reads[effects->parked_read_count++] =
        (struct parked_read){.key = key->key, .from = key->from, .count = read_count(pipeline)};
}

/* Opens messages as far as the order allows, and counts those that the filter excludes. Under
 * ORDERING_STRICT a command covers one position, because the next one may belong to another key. */
static void propose(struct pipeline *pipeline, struct parked_key *key, uint32_t room,
                    uint64_t now_ms, struct pipeline_effects *effects)
{
    struct prefetch_queue *messages = &key->messages;
    bool expires = expiry_is_over(pipeline, prefetch_queue_at(messages, 0), now_ms);
    uint32_t most = room;
    if (expires)
        most = expiry_room(pipeline, PARKED_READ);
    else if (pipeline->options.ordering != ORDERING_NONE && most > sequence_max(pipeline))
        most = sequence_max(pipeline);
    if (key->open_capacity < most) {
        key->open_capacity = most;
        key->open = memory_resize(key->open, most * sizeof *key->open);
    }
    uint32_t batch = pipeline_batch(pipeline);
    uint32_t i = effects->unpark_count++;
    struct command_unpark *unpark = &pipeline->parked.work->unparks[i];
    *unpark = (struct command_unpark){.publisher_id = pipeline->id,
                                      .key = key->key,
                                      .from = prefetch_queue_at(messages, 0)->position,
                                      .open = key->open};
    while (messages->count > 0 && unpark->open_count < most &&
           !(strictly(pipeline) && unpark->examined > 0) &&
           (!expires || expiry_is_over(pipeline, prefetch_queue_at(messages, 0), now_ms))) {
        struct prefetched message = prefetch_queue_pop(messages);
        unpark->upto = message.position;
        unpark->examined++;
        if (message.unwanted) {
            shared_message_unref(message.shared);
            continue;
        }
        key->open[unpark->open_count++] = message.position;
        if (expires)
            shared_message_unref(message.shared);
        else
            pipeline_open(pipeline, &message, batch, now_ms);
    }
    if (expires)
        expiry_count(pipeline, unpark->open_count);
    pipeline->parked.work->unpark_expires[i] = expires && unpark->open_count > 0;
    effects->unpark_expires = pipeline->parked.work->unpark_expires;
    key->state = PARKED_KEY_PROPOSED;
    key->batch = batch;
    key->examined = unpark->examined;
    pipeline->parked.work->unpark_batches[i] = batch;
    effects->unparks = pipeline->parked.work->unparks;
    effects->unpark_batches = pipeline->parked.work->unpark_batches;
}

/* Takes the key's messages from the cache, if all of them are there. */
static bool take_cached(struct pipeline *pipeline, struct parked_key *key)
{
    const struct order_key *entry = order_find(&pipeline->order, key->key);
    return by_key(pipeline) && entry != NULL &&
           parked_cache_take(&pipeline->parked.cache, key->key, key->from, entry->parked,
                             &key->messages);
}

/* Returns how many messages may still be opened. */
static uint32_t step_key(struct pipeline *pipeline, struct parked_key *key, uint32_t room,
                         uint64_t now_ms, struct pipeline_effects *effects)
{
    if (key->state != PARKED_KEY_READY || (room == 0 && !pipeline->expiry.sweeps) ||
        expiry_room(pipeline, 1) == 0 || !may_open(pipeline, key))
        return room;
    if (key->messages.count == 0 && !take_cached(pipeline, key)) {
        /* The store lacks what a grant in flight parks. */
        if (!pending_in_flight(&pipeline->feed.grant))
            read_messages(pipeline, key, effects);
        return room;
    }
    if (room == 0 && !expiry_is_over(pipeline, prefetch_queue_at(&key->messages, 0), now_ms))
        return 0;
    uint32_t before = pipeline->slots.window;
    propose(pipeline, key, room, now_ms, effects);
    uint32_t opened = pipeline->slots.window - before;
    return room > opened ? room - opened : 0;
}

void unpark_step(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                 struct pipeline_effects *effects)
{
    struct parked_key *key;
    for (uint32_t at = 0; (key = next_key(pipeline, &at)) != NULL;) {
        if (is_blocked(pipeline, key))
            end(pipeline, key);
    }
    begin_all(pipeline);
    for (uint32_t at = 0; (key = next_key(pipeline, &at)) != NULL;)
        most = step_key(pipeline, key, most, now_ms, effects);
}

bool unpark_is_busy(const struct pipeline *pipeline)
{
    const struct parked_key *key;
    for (uint32_t at = 0; (key = next_key(pipeline, &at)) != NULL;)
        if (key->state != PARKED_KEY_READY)
            return true;
    return false;
}

/* ---- Results ---- */

void unpark_applied(struct pipeline *pipeline, uint32_t batch, int code, uint64_t now_ms)
{
    struct order *order = &pipeline->order;
    struct parked_key *key;
    for (uint32_t at = 0; (key = next_key(pipeline, &at)) != NULL;) {
        if (key->state != PARKED_KEY_PROPOSED || key->batch != batch)
            continue;
        if (code != 0) {
            end_after_error(pipeline, key, now_ms);
            continue;
        }
        key->state = PARKED_KEY_READY;
        order_unparked(order, key->key, key->examined);
        const struct order_key *entry = order_find(order, key->key);
        if ((entry != NULL && entry->parked == 0) ||
            (!by_key(pipeline) && (key->messages.count == 0 || strictly(pipeline))))
            end(pipeline, key);
    }
}

void pipeline_take_parked(struct pipeline *pipeline, int code, uint64_t asked, uint64_t found,
                          const struct prefetched *messages, uint32_t count, uint64_t now_ms)
{
    uint32_t at = 0;
    struct parked_key *key;
    do
        key = next_key(pipeline, &at);
    while (key != NULL && key->key != asked);
    if (key == NULL || key->state != PARKED_KEY_READING || code == ERR_STALE)
        return; /* unpark_stop() was called meanwhile. */
    if (code != 0 || count == 0) {
        end_after_error(pipeline, key, now_ms);
        return;
    }
    key->state = PARKED_KEY_READY;
    key->key = found;
    for (uint32_t i = 0; i < count; i++) {
        prefetch_queue_push(&key->messages, &messages[i]);
        key->from = messages[i].position + 1;
    }
}

/* ---- Ends ---- */

void unpark_stop(struct pipeline *pipeline)
{
    struct parked_key *key;
    parked_cache_empty(&pipeline->parked.cache);
    for (uint32_t at = 0; (key = next_key(pipeline, &at)) != NULL;) {
        if (key->state != PARKED_KEY_PROPOSED) {
            end(pipeline, key);
            continue;
        }
        if (key->messages.count > 0)
            key->from = prefetch_queue_at(&key->messages, 0)->position;
        prefetch_queue_empty(&key->messages);
    }
}

void unpark_close(struct pipeline *pipeline)
{
    parked_cache_empty(&pipeline->parked.cache);
    struct unparking *work = pipeline->parked.work;
    for (uint32_t i = 0; work != NULL && i < PARKED_KEYS; i++) {
        if (work->keys[i] == NULL)
            continue;
        prefetch_queue_close(&work->keys[i]->messages);
        free(work->keys[i]->open);
        free(work->keys[i]);
    }
    free(work);
}
