/* lease.h - computes the leader's *lease*: the time until which no other leader can be elected. No
 * I/O, no clock.
 *
 *     request sent at T --> member --> answer, with T in it
 *
 * By answering a request in the leader's term, a member shows that it has not voted for a newer
 * leader. It also promises not to do so within its election timeout. The replica keeps this
 * promise, even across a restart.
 *
 * Suppose that a majority has answered requests sent at T or later. Then no other leader can be
 * elected before T plus the election timeout. Each member reports its own timeout, since they may
 * differ. Only the leader's clock is read; a margin covers clock drift. (Ongaro's thesis, 2014,
 * section 6.4.1.)
 * Thread: any. */
#ifndef POSTOFFICE_RAFT_LEASE_H
#define POSTOFFICE_RAFT_LEASE_H

#include "base/bounds.h"

#include <raft.h>
#include <stdint.h>

/* The latest answer of each member to this leader. A zeroed struct has no answers. */
struct lease {
    struct lease_answer {
        uint64_t id;
        /* When the leader sent the newest request that this member has answered. */
        uint64_t sent_ms;
        uint64_t until_ms;
    } answers[BOUND_PEERS];
    unsigned count;
};

/* Records that the member has answered a request of this term, and so will vote for nobody else for
 * promise_ms. */
void lease_answered(struct lease *lease, uint64_t id, uint64_t sent_ms, uint64_t promise_ms);

/* Returns the time until which no other leader can be elected; 0: unknown. Only the answers of
 * voters count, and this node (`self`) counts as having answered at `now_ms`. */
uint64_t lease_until_ms(const struct lease *lease, const struct raft_configuration *configuration,
                        uint64_t self, uint64_t now_ms, uint64_t election_timeout_ms);

/* Returns the last time at which this node is known to have been the leader: a majority has
 * answered requests that were sent at that time or later. This node counts towards the majority.
 * Returns 0 if there is no such time, and UINT64_MAX if this node is the only voter. */
uint64_t lease_since_ms(const struct lease *lease, const struct raft_configuration *configuration,
                        uint64_t self);

#endif
