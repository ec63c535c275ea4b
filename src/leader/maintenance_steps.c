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
    REPLAY_ROOM_MIN = BOUND_REPLAY_AHEAD / 4, /* A smaller step is not worth its syncs. */
    REPLAY_REST_MS_MAX = 1000,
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

/* Finds how many messages the replay's next step may take; 0: it must wait. */
static int step_size(const struct maintenance_step *step, struct view *view,
                     const struct replay *replay, uint32_t *ret_most, struct error *error)
{
    int rc = 0;
    if (replay->request.action == REPLAY_DISCARD) {
        bool waits = false;
        rc = query_discard_meets_replay(view, replay, &waits, error);
        *ret_most = waits ? 0 : DISCARD_MESSAGES;
    } else if (!replay_is_paced(replay)) {
        *ret_most = REPLAY_MESSAGES;
    } else {
        rc = query_replay_room(view, replay, step->now_ms, ret_most, error);
    }
    if (rc == 0 && *ret_most < REPLAY_ROOM_MIN)
        *ret_most = 0;
    return rc;
}

/* Finds the first replay in (after_id, last_id] that can take a step; *most stays 0 if there is none.
 * Each scan makes the store commit, so replays that have waited for long are looked at less often. */
static int next_replay(struct maintenance_step *step, struct view *view, uint32_t after_id,
                       uint32_t last_id, struct arena *arena, struct replay **ret_replay,
                       uint32_t *most, struct error *error)
{
    int rc = 0;
    while (rc == 0 && *most == 0 && after_id < last_id) {
        uint32_t count;
        rc = query_replays(view, true, after_id, 1, arena, ret_replay, &count, error);
        if (rc != 0 || count == 0)
            break;
        after_id = (*ret_replay)->id;
        step->rest_ms =
            step->idle_ms / 4 < REPLAY_REST_MS_MAX ? step->idle_ms / 4 + 1 : REPLAY_REST_MS_MAX;
        rc = step_size(step, view, *ret_replay, most, error);
    }
    return rc;
}

/* Running replays take turns. */
int maintenance_find_replay(struct maintenance_step *step, struct view *view, struct arena *arena,
                            struct error *error)
{
    struct replay *replay = NULL;
    struct feed_item *items;
    uint32_t count, most = 0;
    uint64_t upto;
    int rc = next_replay(step, view, step->replay_id, UINT32_MAX, arena, &replay, &most, error);
    if (rc == 0)
        rc = next_replay(step, view, 0, step->replay_id, arena, &replay, &most, error);
    if (rc != 0 || most == 0)
        return rc;
    step->replay_id = replay->id;
    rc = query_replay_feed(view, replay, replay->cursor, most, BOUND_FEED_BYTES, arena, &items,
                           &count, &upto, error);
    return rc == 0 ? encode_replay(step, replay, items, count, upto, arena, error) : rc;
}
