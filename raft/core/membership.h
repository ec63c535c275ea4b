/* membership.h - decides which membership change comes next.
 *
 *     an unknown empty node                --> ADD, as a learner
 *     a learner that has caught up         --> PROMOTE
 *     a member at a new address            --> MOVE
 *     an empty node at the address of its
 *     silent former incarnation            --> REMOVE that, then ADD
 *     a member whose state is damaged      --> REMOVE, so that it joins again
 *     an operator asks for it              --> REMOVE
 *
 * A Raft id is one incarnation of a node: incarnation << 16 | node id. A node that has lost its
 * data returns with a new one, because it does not know the votes and entries of the old.
 *
 * Each change adds, moves, promotes or removes one member, so that the old and the new majority
 * always share a voter. Nor is one member swapped for another in one change: while the number of
 * members stays the same, libraft tracks their progress by position, and would credit the new
 * member with its predecessor's log.
 *
 * A member is removed only if the others include a majority that has the log, is up, and has been
 * heard from since the request. Otherwise a member that has just died could leave the cluster
 * without a majority until it returns. This is the only place where a member's copy of the data is
 * given up: one at a time, through the log, by a confirmed leader.
 *
 * All functions are pure. Thread: any. */
#ifndef POSTOFFICE_RAFT_MEMBERSHIP_H
#define POSTOFFICE_RAFT_MEMBERSHIP_H

#include "raft/core/replica.h"

/* What the leader knows when it decides on a change. */
struct membership {
    const struct replica_member *members; /* The members of the newest configuration. */
    unsigned count;
    uint64_t self;
    uint64_t now_ms;
    uint64_t since_ms; /* When this node became leader. */
    uint64_t asked_ms; /* When the change was asked for. */
    uint32_t election_timeout_ms;
    /* The index just before the log's oldest entry. A member whose log ends below it needs a
     * snapshot before it can help to commit anything. */
    uint64_t base_index;
};

enum membership_kind {
    MEMBERSHIP_KEEP, /* No change is needed. */
    MEMBERSHIP_ADD,
    MEMBERSHIP_MOVE,
    MEMBERSHIP_PROMOTE,
    MEMBERSHIP_REMOVE,
};

struct membership_change {
    enum membership_kind kind;
    uint64_t id;
    /* The member's address for ADD and MOVE. It is borrowed from the struct replica_newcomer. */
    const char *address;
};

/* Decides which change, if any, admits the newcomer at the address that it gives. Errors: as
 * replica_admit(). */
int membership_admit(const struct membership *now, const struct replica_newcomer *newcomer,
                     struct membership_change *ret, struct error *error);

/* Decides whether a member may be removed at an operator's request. Errors: as replica_remove(). */
int membership_remove(const struct membership *now, uint32_t node_id, struct membership_change *ret,
                      struct error *error);

/* Decides on a damaged member that asks to be removed. A majority of the current voters must be up
 * without it. Errors: ERR_NOT_FOUND, ERR_BUSY (too few are up). */
int membership_release(const struct membership *now, uint64_t raft_id,
                       struct membership_change *ret, struct error *error);

/* Makes the configuration after a change; members keep their order. The caller closes *ret. Returns
 * 0 or libraft's code. */
int membership_apply(const struct raft_configuration *before,
                     const struct membership_change *change, struct raft_configuration *ret);

#endif
