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

/* Identifies a member's state. Zeroed: there is none, or it cannot be read. */
struct state_id {
    uint64_t raft_id;
    uint64_t last_index; /* Of its log. */
};

/* What a node knows when a snapshot begins to arrive. */
struct in_place {
    uint64_t snapshot_bytes;
    uint64_t snapshot_index;
    uint64_t free_bytes;
    bool has_left;         /* The node has asked as an empty one, so `old` is what it set aside. */
    unsigned other_voters; /* In its own log. */
    struct state_id old;
    uint64_t old_bytes;   /* What deleting that state would free. */
    bool is_same_cluster; /* The snapshot continues the log of that state. */
    struct state_id mark; /* The state that is marked as outdated. */
};

enum in_place_step {
    IN_PLACE_LOAD,   /* The copy fits as it is. */
    IN_PLACE_WAIT,   /* Keep everything until there is more space. */
    IN_PLACE_LEAVE,  /* Mark the state, and ask to leave. */
    IN_PLACE_DELETE, /* Delete the state that was set aside, and load the copy. */
};

enum in_place_step in_place_decide(const struct in_place *now);

/* Returns the disk space that a snapshot of this size takes once it is installed. */
uint64_t in_place_needed_bytes(uint64_t snapshot_bytes);
/* Returns whether the snapshot holds all entries of the old state. */
bool in_place_covers(const struct in_place *now);
/* Returns whether the mark is for this state. It expires as soon as the log grows again. */
bool in_place_is_marked(struct state_id state, struct state_id mark);

#endif
