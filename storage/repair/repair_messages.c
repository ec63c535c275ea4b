/* Derives the indexes of messages from the messages themselves, and counts each topic anew. */
#include "storage/repair/repair_internal.h"

#include "storage/model/options.h"
#include "storage/tables/log_append.h"
#include "storage/tables/log_walk.h"
#include "storage/tables/position.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct slice nothing = {0};

/* ---- Indexes ---- */

static int index_released(struct repair *repair, struct slice key, struct slice content)
{
    struct log_run run = {0};
    uint32_t topic_id;
    uint64_t first;
    int rc = key_read_position(key, &topic_id, &first);
    if (rc == 0)
        rc = log_run_decode(first, content, &run);
    for (uint32_t i = 0; rc == 0 && i < run.count; i++) {
        struct log_pair pair = log_run_pair(&run, i);
        uint8_t position[sizeof pair.position];
        put_u64(position, pair.position);
        if (pair.position != pair.id)
            rc = repair_add(repair, DATABASE_RELEASED, key_of_u64(pair.id),
                            slice_of(position, sizeof position));
    }
    return rc;
}

/* The release of a message misses an index that a damaged key hides. Both end with the id. */
static int drop_if_released(struct repair *repair, enum database database, struct slice key)
{
    if (key.length < sizeof(uint64_t))
        return ERR_CORRUPT;
    uint64_t id = get_key_u64(key.data + key.length - sizeof id);
    return repair_has(repair, DATABASE_RELEASED, key_of_u64(id))
               ? record_delete(repair->transaction, database, key, repair->error)
               : 0;
}

static int check_schedule(struct repair *repair, struct slice key, struct slice content)
{
    (void)content;
    return drop_if_released(repair, DATABASE_SCHEDULE, key);
}

static int check_scheduled_id(struct repair *repair, struct slice key, struct slice content)
{
    (void)content;
    return drop_if_released(repair, DATABASE_SCHEDULED_ID, key);
}

/* What the indexes have of a message. */
struct head {
    uint64_t id;
    uint64_t position; /* 0: it is scheduled. */
    uint64_t key;
    uint64_t schedule_ms;
    uint32_t topic_id;
    uint32_t bytes;
};

/* Leaves out the messages that are removed or lost. */
static int read_heads(struct repair *repair, uint64_t first_id, struct head *heads,
                      uint32_t *ret_count)
{
    struct body_reader reader = {0};
    int rc = body_reader_open(repair->transaction, &reader, repair->error);
    if (rc == 0)
        rc = body_run_at(&reader, first_id, repair->error);
    *ret_count = 0;
    for (uint32_t i = 0, count = reader.run.count; rc == 0 && i < count; i++) {
        struct head *head = &heads[*ret_count];
        struct message message;
        if (body_get_head(&reader, first_id + i, &message, NULL) != 0)
            continue;
        *head = (struct head){.id = message.id,
                              .key = key_hash(message.key),
                              .schedule_ms = message.schedule_ms,
                              .topic_id = message.topic_id,
                              .bytes = (uint32_t)message_encoded_size(&message)};
        rc = position_of(repair->transaction, &message, &head->position, repair->error);
        ++*ret_count;
    }
    body_reader_close(&reader);
    return rc;
}

enum listing {
    LISTED,
    UNLISTED,
    /* It had been removed, which only a lost row of `gone` said. */
    REMOVED,
};

static int find_listing(struct repair *repair, const struct head *head, enum listing *ret)
{
    const uint64_t *deleted = repair->deleted;
    bool was_removed = deleted[DATABASE_GONE] > 0;
    struct log_walk walk = {0};
    struct log_pair pair = {0};
    if (head->position == 0) {
        bool listed =
            repair_has(repair, DATABASE_SCHEDULED_ID, key_of_position(head->topic_id, head->id)) ||
            repair_has(repair, DATABASE_SCHEDULE,
                       key_of_schedule(head->topic_id, head->schedule_ms, head->id));
        was_removed &= deleted[DATABASE_SCHEDULE] == 0 || deleted[DATABASE_SCHEDULED_ID] == 0;
        *ret = listed ? LISTED : was_removed ? REMOVED : UNLISTED;
        return 0;
    }
    int rc =
        log_walk_open(repair->transaction, head->topic_id, head->position, &walk, repair->error);
    if (rc == 0)
        rc = log_walk_next(&walk, &pair, repair->error);
    was_removed &= deleted[DATABASE_LOG] == 0;
    was_removed |= rc == 0 && walk.run.first_position < head->position;
    log_walk_close(&walk);
    *ret = pair.position == head->position ? LISTED : was_removed ? REMOVED : UNLISTED;
    return rc == ERR_END ? 0 : rc;
}

static int index_message(struct repair *repair, const struct head *head)
{
    struct store *store = repair->store;
    struct topic_state *topic = machine_topic(store, head->topic_id);
    const struct log_pair pair = {.position = head->position, .id = head->id};
    enum listing listing;
    int rc = find_listing(repair, head, &listing);
    /* The purge of a deleted topic may have ended. */
    if (rc == 0 && (listing == REMOVED || (topic == NULL && listing == UNLISTED)))
        return messages_remove(store, &(uint64_t){head->id}, 1, NULL, repair->error);
    if (rc != 0)
        return rc;
    if (topic != NULL)
        topic->row.bytes += head->bytes;
    if (head->position == 0) {
        rc = repair_add(repair, DATABASE_SCHEDULE,
                        key_of_schedule(head->topic_id, head->schedule_ms, head->id), nothing);
        return rc != 0 ? rc
                       : repair_add(repair, DATABASE_SCHEDULED_ID,
                                    key_of_position(head->topic_id, head->id), nothing);
    }
    if (listing == UNLISTED)
        rc = log_add_runs(repair->transaction, &store->scratch, store->level, head->topic_id, &pair,
                          1, repair->error);
    if (rc == 0 && head->key != 0 &&
        (store->level < FEATURE_LEVEL_SPARSE_KEY_INDEX || repair->deleted[DATABASE_KEY_INDEX] > 0))
        rc = repair_add(repair, DATABASE_KEY_INDEX,
                        key_of_key_index(head->topic_id, head->key, head->position), nothing);
    return rc;
}

static int index_run(struct repair *repair, struct slice key, struct slice content)
{
    struct head *heads = memory_new(RUN_MESSAGES_MAX * sizeof *heads);
    uint32_t count = 0;
    (void)content;
    int rc = key.length == sizeof(uint64_t)
                 ? read_heads(repair, get_key_u64(key.data), heads, &count)
                 : ERR_CORRUPT;
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = index_message(repair, &heads[i]);
    free(heads);
    return rc;
}

/* Nothing else would remove the rest of a run that has lost its first chunk. */
static int drop_if_orphan(struct repair *repair, struct slice key, struct slice content)
{
    (void)content;
    if (key.length < sizeof(uint64_t))
        return ERR_CORRUPT;
    return repair_has(repair, DATABASE_MESSAGE, key_of_u64(get_key_u64(key.data)))
               ? 0
               : record_delete(repair->transaction, DATABASE_CHUNK, key, repair->error);
}

/* ---- What is lost ---- */

/* Consecutive ids of one topic's lost messages. */
struct gap {
    struct body_reader reader;
    const struct topic_state *topic; /* NULL: none yet. */
    uint64_t first;
    uint64_t last;
};

static void tell_gap(struct repair *repair, const struct gap *gap)
{
    struct topic_options options;
    if (gap->topic != NULL && topic_options_decode(gap->topic->row.options, &options) == 0)
        repair_tell(repair, "messages are lost", "ids %" PRIu64 " to %" PRIu64 " of topic %.*s",
                    gap->first, gap->last, (int)options.name.length,
                    (const char *)options.name.data);
}

static void try_message(struct repair *repair, uint32_t topic_id, uint64_t id)
{
    struct gap *gap = repair->step;
    const struct topic_state *topic = machine_topic(repair->store, topic_id);
    if (topic == NULL || body_get(&gap->reader, id, &(struct message){0}, NULL, NULL) == 0)
        return;
    if (topic != gap->topic || id != gap->last + 1) {
        tell_gap(repair, gap);
        gap->topic = topic;
        gap->first = id;
    }
    gap->last = id;
}

static int try_run(struct repair *repair, struct slice key, struct slice content)
{
    struct log_run run = {0};
    uint32_t topic_id;
    uint64_t first;
    int rc = key_read_position(key, &topic_id, &first);
    if (rc == 0)
        rc = log_run_decode(first, content, &run);
    for (uint32_t i = 0; rc == 0 && i < run.count; i++)
        try_message(repair, topic_id, log_run_pair(&run, i).id);
    return rc;
}

static int try_scheduled(struct repair *repair, struct slice key, struct slice content)
{
    uint32_t topic_id;
    uint64_t id;
    (void)content;
    int rc = key_read_position(key, &topic_id, &id);
    if (rc == 0)
        try_message(repair, topic_id, id);
    return rc;
}

int repair_tell_messages(struct repair *repair)
{
    struct gap gap = {0};
    repair->step = &gap;
    int rc = body_reader_open(repair->transaction, &gap.reader, repair->error);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_LOG, try_run);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_SCHEDULED_ID, try_scheduled);
    tell_gap(repair, &gap);
    body_reader_close(&gap.reader);
    repair->step = NULL;
    return rc;
}

/* ---- Counters ---- */

static int count_scheduled(struct repair *repair, struct slice key, struct slice content)
{
    (void)content;
    if (key.length < sizeof(uint32_t))
        return ERR_CORRUPT;
    struct topic_state *topic = machine_topic(repair->store, get_key_u32(key.data));
    if (topic != NULL)
        topic->row.scheduled++;
    return 0;
}

/* The positions of a topic from some position on. */
struct span {
    uint64_t count;
    uint64_t first; /* 0: none. */
    uint64_t last;
};

static int measure(struct repair *repair, uint32_t topic_id, uint64_t from, struct span *ret)
{
    struct log_walk walk = {0};
    struct log_pair pair;
    *ret = (struct span){0};
    int rc = log_walk_open(repair->transaction, topic_id, from, &walk, repair->error);
    while (rc == 0 && (rc = log_walk_next(&walk, &pair, repair->error)) == 0) {
        if (ret->count++ == 0)
            ret->first = pair.position;
        ret->last = pair.position;
    }
    log_walk_close(&walk);
    return rc == ERR_END ? 0 : rc;
}

static void raise_to(uint64_t *number, uint64_t least)
{
    if (*number < least)
        *number = least;
}

/* Finds how many messages the topic must have had, by this publisher's count. */
static int count_expected(struct repair *repair, const struct publisher_state *publisher,
                          uint64_t *ret_messages)
{
    const struct progress *progress = &publisher->progress;
    struct span left = {0};
    int rc = progress->next == 0 ? 0 : measure(repair, publisher->topic_id, progress->next, &left);
    *ret_messages = progress->start_count + progress->passed + left.count;
    return rc;
}

/* A position that is lost with its message counts as gone and as passed. */
static int count_topic(struct repair *repair, struct topic_state *topic)
{
    struct store *store = repair->store;
    struct topic_row *row = &topic->row;
    struct publisher_state *publisher;
    struct span all;
    uint64_t expected;
    int rc = measure(repair, topic->id, 0, &all);
    raise_to(&row->messages, all.count);
    raise_to(&row->last_position, all.last);
    row->first_position = all.first;
    uint32_t publishers = row->publishers;
    row->publishers = 0;
    for (uint32_t id = 0;
         rc == 0 && (publisher = machine_next_publisher(store, topic->id, &id)) != NULL;) {
        rc = count_expected(repair, publisher, &expected);
        raise_to(&row->messages, expected);
        if (publisher->progress.next > 0)
            raise_to(&row->last_position, publisher->progress.next - 1);
        row->publishers++;
    }
    for (uint32_t id = 0;
         rc == 0 && (publisher = machine_next_publisher(store, topic->id, &id)) != NULL;) {
        rc = count_expected(repair, publisher, &expected);
        publisher->progress.passed += row->messages - expected;
    }
    topic_choose_key_index(store, topic); /* The topic's row or a publisher's may be a new one. */
    row->gone = row->messages - all.count;
    if (row->publishers != publishers)
        row->needed.count = 0;
    if (row->scheduled == 0 || row->scheduled_bytes > row->bytes)
        row->scheduled_bytes = 0;
    return rc;
}

int repair_messages(struct repair *repair)
{
    struct store *store = repair->store;
    struct topic_state *topic;
    for (uint32_t id = 0; (topic = table_next(&store->topics, &id)) != NULL;) {
        topic->row.bytes = 0;
        topic->row.scheduled = 0;
        machine_touch_topic(store, topic);
    }
    int rc = repair_each(repair, DATABASE_LOG, index_released);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_SCHEDULE, check_schedule);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_SCHEDULED_ID, check_scheduled_id);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_MESSAGE, index_run);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_CHUNK, drop_if_orphan);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_SCHEDULE, count_scheduled);
    for (uint32_t id = 0; rc == 0 && (topic = table_next(&store->topics, &id)) != NULL;)
        rc = count_topic(repair, topic);
    return rc;
}
