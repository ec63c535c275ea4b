/* in_place.h - decides whether a lagging member deletes its state (log and store) to make space for
 * a snapshot. If the disk cannot hold both, the steps are:
 *
 *   1. The member marks its state as outdated, and asks to leave the cluster.
 *   2. The leader agrees once a majority has the log without this member (membership_release()).
 *   3. The member sets its state aside, and joins again as an empty node.
 *   4. A snapshot begins to arrive. If it has all entries of the old state, that state is deleted.
 *
 * If the snapshot would not fit even then, the member keeps its state and waits. A member that is
 * removed while it is about to leave joins again, so the operator must stop it first.
 *
 * outdated.h reads and writes the files for this. All functions are pure. Thread: any. */
#ifndef POSTOFFICE_JOIN_IN_PLACE_H
#define POSTOFFICE_JOIN_IN_PLACE_H

#include <stdint.h>

/* The identity of a member's state. It is zeroed if there is no state, or it cannot be read. */
struct state_id {
    uint64_t raft_id;
    uint64_t last_index; /* The last index of the state's log. */
};

/* What a node knows when a snapshot begins to arrive. */
struct in_place {
    uint64_t snapshot_bytes;
    uint64_t snapshot_index;
    uint64_t free_bytes;
    /* The node has left the cluster, and now asks to join as an empty node. `old` then describes
     * the state that it has set aside. */
    bool has_left;
    unsigned other_voters; /* The number of voters besides this node, according to its own log. */
    struct state_id old;
    uint64_t old_bytes;   /* The space that deleting the old state would free. */
    bool is_same_cluster; /* The snapshot comes from the cluster to which the old state belongs. */
    /* The identity that was recorded when the state was marked as outdated. The old state may be
     * deleted only if it still has this identity. */
    struct state_id mark;
};

enum in_place_step {
    IN_PLACE_LOAD,   /* Load the snapshot, which fits without deleting anything. */
    IN_PLACE_WAIT,   /* Keep everything until there is more space. */
    IN_PLACE_LEAVE,  /* Mark the state as outdated, and ask to leave the cluster. */
    IN_PLACE_DELETE, /* Delete the state that was set aside, and load the snapshot. */
};

enum in_place_step in_place_decide(const struct in_place *now);

/* Returns the disk space that a snapshot of this size takes once it is installed. */
uint64_t in_place_needed_bytes(uint64_t snapshot_bytes);
/* Returns whether the snapshot holds all log entries of the node's old state (`old`). */
bool in_place_covers(const struct in_place *now);
/* Returns whether `state` is still the state that was marked as outdated. `mark` is the identity
 * that was recorded with that mark. Returns false if the state's log has grown since. */
bool in_place_is_marked(struct state_id state, struct state_id mark);

#endif
