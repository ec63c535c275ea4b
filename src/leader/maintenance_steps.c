#include "maintenance_steps.h"

#include "base/bounds.h"
#include "storage/model/command.h"
#include "storage/model/filter.h"

enum {
    PURGE_ROWS = 1000,
    REPLAY_MESSAGES = 512,
    TOPICS_PER_SCAN = 64,
};

/* ---- Records of deleted topics and publishers ---- */

int maintenance_find_purge(struct maintenance_step *step, struct view *view, struct arena *arena,
                           struct error *error)
{
    uint32_t *ids;
    uint32_t count;
    uint32_t rows = 0;
    int rc = query_purges(view, 1, arena, &ids, &count, error);
    if (rc == 0 && count > 0)
        command_purge_encode(&step->commands, step->now_ms, ids[0], PURGE_ROWS);
    if (rc != 0 || count > 0)
        return rc;
    rc = query_topic_purges(view, 1, arena, &ids, &count, error);
    if (rc != 0 || count == 0)
        return rc;
    rc = query_purge_rows(view, ids[0], PURGE_ROWS, BOUND_MAINTENANCE_BYTES, &rows, error);
    if (rc == 0)
        command_topic_purge_encode(&step->commands, step->now_ms, ids[0], rows);
    return rc;
}

/* ---- Replays ---- */

/* Encodes the messages that match the replay's filter. */
static int encode_replay(struct maintenance_step *step, const struct replay *replay,
                         const struct feed_item *items, uint32_t count, uint64_t upto,
                         struct arena *arena, struct error *error)
{
    struct filter *filter = NULL;
    struct filter_error fault;
    uint64_t *positions = arena_take(arena, count * sizeof *positions);
    struct command_replay_step replayed = {
        .replay_id = replay->id, .from = replay->cursor, .upto = upto, .positions = positions};
    if (replay->filter.length > 0 && filter_compile(replay->filter, &filter, &fault) != 0)
        return error_set(error, ERR_CORRUPT, "the filter of replay %u: %s", replay->id, fault.text);
    for (uint32_t i = 0; i < count; i++)
        if (filter_match(filter, items[i].message.attributes, items[i].message.payload))
            positions[replayed.count++] = items[i].position;
    filter_unref(filter);
    command_replay_step_encode(&step->commands, step->now_ms, &replayed);
    return 0;
}

/* Running replays take turns. */
int maintenance_find_replay(struct maintenance_step *step, struct view *view, struct arena *arena,
                            struct error *error)
{
    struct replay *replay;
    struct feed_item *items;
    uint32_t count;
    uint64_t upto;
    int rc = query_replays(view, true, step->cursor.id, 1, arena, &replay, &count, error);
    if (rc == 0 && count == 0 && step->cursor.id != 0)
        rc = query_replays(view, true, 0, 1, arena, &replay, &count, error);
    if (rc != 0 || count == 0)
        return rc;
    step->cursor.id = replay->id;
    rc = query_replay_feed(view, replay, replay->cursor, REPLAY_MESSAGES, BOUND_FEED_BYTES, arena,
                           &items, &count, &upto, error);
    return rc == 0 ? encode_replay(step, replay, items, count, upto, arena, error) : rc;
}

/* ---- Retention ---- */

static uint64_t cutoff_of(const struct maintenance_step *step, const struct topic *topic)
{
    uint64_t seconds = topic->options.retention_seconds != 0 ? topic->options.retention_seconds
                                                             : step->retention_seconds;
    return seconds < step->now_ms / 1000 ? step->now_ms - seconds * 1000 : 0;
}

/* What one step removes, of all topics. */
struct expired_size {
    uint32_t messages;
    uint64_t bytes;
};

/* Scans one range of a topic. Encodes a command if some of it has expired. */
static int find_expired_in(struct maintenance_step *step, struct view *view,
                           const struct topic *topic, struct expired_size *size,
                           struct arena *arena, struct error *error)
{
    struct expirable expirable = {.topic_id = topic->id,
                                  .from = step->cursor.position,
                                  .cutoff_ms = cutoff_of(step, topic),
                                  .bytes_max = BOUND_MAINTENANCE_BYTES - size->bytes};
    bool is_empty = topic->messages == topic->gone;
    int rc = is_empty ? 0 : query_expirable(view, &expirable, arena, error);
    if (rc != 0)
        return rc;
    if (expirable.count > 0) {
        struct command_expire expire = {.topic_id = topic->id,
                                        .from = expirable.from,
                                        .upto = expirable.upto,
                                        .cutoff_ms = expirable.cutoff_ms};
        command_expire_encode(&step->commands, step->now_ms, &expire);
    }
    size->messages += expirable.count;
    size->bytes += expirable.bytes;
    step->cursor.position = expirable.next;
    if (expirable.next == 0)
        step->cursor.id = topic->id; /* This topic is finished. */
    return 0;
}

/* The cursor is the last finished topic, and the position in the next one. Many topics share a
 * step: each entry costs a sync of the log and a commit. */
int maintenance_find_expired(struct maintenance_step *step, struct view *view, struct arena *arena,
                             struct error *error)
{
    struct topic *topics;
    struct expired_size size = {0};
    uint32_t count;
    int rc = query_topics(view, step->cursor.id, TOPICS_PER_SCAN, arena, &topics, &count, error);
    for (uint32_t i = 0;
         rc == 0 && i < count && size.messages < EXPIRE_MAX && size.bytes < BOUND_MAINTENANCE_BYTES;
         i++) {
        rc = find_expired_in(step, view, &topics[i], &size, arena, error);
        if (step->cursor.position != 0)
            break;
    }
    step->more = count > 0;
    return rc;
}
