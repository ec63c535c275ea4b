/* in_place.h - decides whether a member that is behind gives up its state to make space for a copy.
 *
 *     a snapshot fits only in place of the state --> the member marks the state as outdated
 *         --> it asks to leave --> the leader agrees once a majority has the log without it
 *         --> the member sets the state aside, and joins as an empty node
 *         --> a snapshot that covers the state begins to arrive --> the member deletes the state
 *
 * The leader's part is membership_release(), and outdated.h has the files.
 * All functions are pure. Thread: any. */
#ifndef POSTOFFICE_JOIN_IN_PLACE_H
#define POSTOFFICE_JOIN_IN_PLACE_H

#include <stdbool.h>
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
    /* The node has asked to join as an empty node, so `old` is the state that it has set aside. */
    bool has_left;
    unsigned other_voters; /* The number of voters besides this node, according to its own log. */
    struct state_id old;
    uint64_t old_bytes;   /* The space that deleting the old state would free. */
    bool is_same_cluster; /* The snapshot continues the log of the old state. */
    /* The identity that the node's state had when it was marked as outdated. */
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
/* Returns whether `state` is still the state that was marked as outdated (`mark`). Returns false
 * once its log has grown. */
bool in_place_is_marked(struct state_id state, struct state_id mark);

#endif
