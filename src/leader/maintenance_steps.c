#include "maintenance_steps.h"

#include "base/bounds.h"
#include "storage/model/command.h"
#include "storage/model/filter.h"
#include "storage/query/query_replay.h"

enum {
    PURGE_ROWS = 1000,
    REPLAY_MESSAGES = 512, /* Of one command. */
    /* Each step waits for two syncs, and a full disk waits for the discard. */
    DISCARD_MESSAGES = 8 * REPLAY_MESSAGES,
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
        .replay_id = replay->id, .from = replay->cursor, .positions = positions};
    if (replay->filter.length > 0 && filter_compile(replay->filter, &filter, &fault) != 0)
        return error_set(error, ERR_CORRUPT, "the filter of replay %u: %s", replay->id, fault.text);
    for (uint32_t i = 0; i < count; i++) {
        if (replayed.count == REPLAY_MESSAGES) {
            replayed.upto = items[i].position - 1;
            command_replay_step_encode(&step->commands, step->now_ms, &replayed);
            replayed.from = items[i].position;
            replayed.count = 0;
        }
        if (filter_match(filter, items[i].message.attributes, items[i].message.payload))
            positions[replayed.count++] = items[i].position;
    }
    replayed.upto = upto;
    filter_unref(filter);
    command_replay_step_encode(&step->commands, step->now_ms, &replayed);
    return 0;
}

static int encode_revert(struct maintenance_step *step, struct view *view,
                         const struct replay *replay, struct arena *arena, struct error *error)
{
    struct command_replay_step reverted;
    int rc = query_revert_step(view, replay, arena, &reverted, error);
    if (rc == 0)
        command_replay_step_encode(&step->commands, step->now_ms, &reverted);
    return rc;
}

/* Replays take turns. Each gives its turn to the oldest one of its publisher, so that it finds what
 * an earlier replay, discard or cancel leaves. */
int maintenance_find_replay(struct maintenance_step *step, struct view *view, struct arena *arena,
                            struct error *error)
{
    struct replay *replay;
    struct feed_item *items;
    uint32_t count;
    uint64_t upto;
    int rc = query_replays(view, true, step->replay_id, 1, arena, &replay, &count, error);
    if (rc == 0 && count == 0 && step->replay_id != 0)
        rc = query_replays(view, true, 0, 1, arena, &replay, &count, error);
    if (rc != 0 || count == 0)
        return rc;
    step->replay_id = replay->id;
    rc = query_first_replay(view, replay->publisher_id, arena, &replay, error);
    if (rc != 0 || replay->reverting)
        return rc != 0 ? rc : encode_revert(step, view, replay, arena, error);
    uint32_t most = replay->request.action == REPLAY_DISCARD ? DISCARD_MESSAGES : REPLAY_MESSAGES;
    rc = query_replay_feed(view, replay, replay->cursor, most, BOUND_FEED_BYTES, arena, &items,
                           &count, &upto, error);
    return rc == 0 ? encode_replay(step, replay, items, count, upto, arena, error) : rc;
}
