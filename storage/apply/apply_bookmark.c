#include "storage/apply/apply_bookmark.h"

#include "storage/model/feature_level.h"
#include "storage/tables/body.h"
#include "storage/tables/log_walk.h"

#include <sys/param.h>

/* Lowers *position to the publisher's first delivery in this state. */
static int lower_to_state(struct store *store, uint32_t publisher_id, enum delivery_state state,
                          uint64_t *position, struct error *error)
{
    struct cursor cursor = {};
    struct key key = key_of_state(publisher_id, state, 0);
    struct slice prefix = slice_of(key_slice(&key).data, key.length - sizeof(uint64_t));
    int rc = cursor_open_at(&store->transaction, DATABASE_DELIVERY_STATE, key_slice(&key), &cursor,
                            error);
    if (rc == 0 && cursor_within(&cursor, prefix) && cursor.key.length == key.length)
        *position = MIN(*position, get_key_u64(cursor.key.data + prefix.length));
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

/* Finds the position from which the publisher's messages wait. A dead letter keeps only its own
 * message, so it counts only if others are parked. */
static int find_backlog(struct store *store, const struct publisher_state *publisher,
                        uint64_t *ret_position, struct error *error)
{
    const struct progress *progress = &publisher->progress;
    *ret_position = progress->open_count > 0 ? progress->open[0].position : progress->next;
    int rc = lower_to_state(store, publisher->id, DELIVERY_RETRYING, ret_position, error);
    if (rc == 0 && progress->parked > 0)
        rc = lower_to_state(store, publisher->id, DELIVERY_DEAD, ret_position, error);
    if (rc == 0 && progress->parked > 0)
        rc = lower_to_state(store, publisher->id, DELIVERY_AMBIGUOUS, ret_position, error);
    return rc;
}

/* Moves *position on to a stored message, and finds when that joined the topic. Errors: ERR_END. */
static int find_message(struct store *store, uint32_t topic_id, uint64_t *position,
                        uint64_t *ret_joined_ms, struct error *error)
{
    struct log_walk walk = {};
    struct body_reader reader = {};
    struct log_pair pair;
    struct message message;
    int rc = log_walk_open(&store->transaction, topic_id, *position, &walk, error);
    if (rc == 0)
        rc = log_walk_next(&walk, &pair, error);
    if (rc == 0)
        rc = body_reader_open(&store->transaction, &reader, error);
    if (rc == 0)
        rc = body_get_head(&reader, pair.id, &message, error);
    if (rc == 0) {
        *position = pair.position;
        *ret_joined_ms = MAX(message.received_ms, message.schedule_ms);
    }
    body_reader_close(&reader);
    log_walk_close(&walk);
    return rc;
}

int bookmark_set(struct store *store, const struct publisher_state *publisher, uint64_t time_ms,
                 struct error *error)
{
    struct topic_state *topic = machine_topic(store, publisher->topic_id);
    struct bookmark *bookmark = &topic->row.bookmark;
    uint64_t position = 0, joined_ms = 0;
    if (store->level < FEATURE_LEVEL_BOOKMARK)
        return 0;
    /* Messages of this entry are still in memory only. */
    int rc = machine_write_messages(store, error);
    if (rc != 0)
        return rc;
    rc = find_backlog(store, publisher, &position, error);
    if (rc == 0)
        rc = find_message(store, topic->id, &position, &joined_ms, error);
    if (rc != 0) /* The store has noted any damage, which stops no change. */
        return rc == ERR_END || rc == ERR_NOT_FOUND || rc == ERR_CORRUPT ? 0 : rc;
    if (joined_ms + BOOKMARK_AGE_MS >= store->global.clock_ms)
        return 0;
    if (bookmark->position == 0)
        *bookmark = (struct bookmark){.position = position, .time_ms = time_ms};
    bookmark->position = MIN(bookmark->position, position);
    struct bookmark *slip = &topic->row.slips[time_ms / SLIP_MS % SLIPS];
    if (slip->position != 0 && slip->time_ms / SLIP_MS == time_ms / SLIP_MS)
        position = MIN(slip->position, position);
    *slip = (struct bookmark){.position = position, .time_ms = time_ms};
    machine_touch_topic(store, topic);
    return 0;
}

void bookmark_end(struct store *store, struct topic_state *topic, uint64_t cutoff_ms)
{
    if (topic->row.bookmark.position == 0 || topic->row.bookmark.time_ms > cutoff_ms)
        return;
    topic->row.bookmark = (struct bookmark){};
    machine_touch_topic(store, topic);
}
