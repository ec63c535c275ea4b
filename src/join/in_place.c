#include "src/join/in_place.h"

#include "base/bounds.h"

enum {
    /* Size of the loaded store, relative to the sender's pages. A store that early retention keeps
     * at 85 % of its disk must fit on an equal one. */
    SPACE_PERCENT = 110,
    /* A node needs this to start as an empty one beside its old state. */
    RESTART_BYTES = 1024 * 1024,
    /* Fewer are never a majority of all voters. */
    OTHER_VOTERS_MIN = 2,
};

uint64_t in_place_needed_bytes(uint64_t snapshot_bytes)
{
    return snapshot_bytes / 100 * SPACE_PERCENT + BOUND_SEGMENT_BYTES;
}

bool in_place_covers(const struct in_place *now)
{
    return now->old.raft_id != 0 && now->is_same_cluster &&
           now->old.last_index <= now->snapshot_index;
}

/* The log can be shorter after a restart, if a full disk had kept its end in memory. */
bool in_place_is_marked(struct state_id state, struct state_id mark)
{
    return state.raft_id == mark.raft_id && state.last_index <= mark.last_index;
}

enum in_place_step in_place_decide(const struct in_place *now)
{
    uint64_t needed = in_place_needed_bytes(now->snapshot_bytes);
    if (now->free_bytes >= needed)
        return IN_PLACE_LOAD;
    if (now->free_bytes + now->old_bytes < needed || !in_place_covers(now))
        return IN_PLACE_WAIT;
    if (now->has_left)
        return in_place_is_marked(now->old, now->mark) ? IN_PLACE_DELETE : IN_PLACE_WAIT;
    if (now->other_voters < OTHER_VOTERS_MIN || now->free_bytes < RESTART_BYTES)
        return IN_PLACE_WAIT;
    return IN_PLACE_LEAVE;
}
