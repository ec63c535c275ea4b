/* membership.h - decides which membership change comes next.
 *
 *     an unknown empty node                --> ADD, as a learner
 *     a learner that has caught up         --> PROMOTE
 *     a member at a new address            --> MOVE
 *     a member that returns empty, at its
 *     old address                          --> REMOVE its old Raft id once that is silent, then ADD
 *     a member whose state is damaged      --> REMOVE, so that it joins again
 *     an operator asks for it              --> REMOVE
 *
 * A Raft id is incarnation << 16 | node id. A node that has lost its data returns with a new
 * *incarnation* number, because it has forgotten the votes and entries of its old Raft id.
 *
 * Each change adds, moves, promotes or removes one member, so that the old and the new majority
 * always share a voter. No change swaps one member for another. While the number of members stays
 * the same, libraft tracks their progress by position. It would therefore credit the new member
 * with the old one's log.
 *
 * A member is removed only if a majority remains without it. The members of that majority must have
 * the log, be up, and have been heard from since the request. Otherwise one of them might just have
 * died, and the cluster would have no majority until it returns.
 *
 * Such a removal is the only way in which a member's copy of the data is given up. So copies are
 * given up one at a time, through the log, and by a leader that a majority has confirmed.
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

/* Decides whether a damaged member may be removed at its own request. A voter may go only if enough
 * other voters are up. They must form a majority of all voters, counting the one that leaves.
 * Errors: ERR_NOT_FOUND, ERR_BUSY (too few are up). */
int membership_release(const struct membership *now, uint64_t raft_id,
                       struct membership_change *ret, struct error *error);

/* Makes the configuration after a change; members keep their order. The caller closes *ret. Returns
 * 0 or libraft's code. */
int membership_apply(const struct raft_configuration *before,
                     const struct membership_change *change, struct raft_configuration *ret);

#endif
