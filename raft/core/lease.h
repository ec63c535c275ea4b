/* lease.h - computes until when a majority follows this leader. No I/O, no clock.
 *
 *     request sent at T --> member --> answer, with T in it
 *
 * A member that answers a request in the leader's term has not voted for anybody else before, and
 * will not within its election timeout (the replica refuses, also after a restart). So once a
 * majority has answered requests sent at T or later, no other leader can be elected before T plus
 * the election timeout. Each member reports its own timeout, since they may differ. Only the
 * leader's clock is read; a margin covers clock drift. (Ongaro's thesis, 2014, section 6.4.1.)
 * Thread: any. */
#ifndef POSTOFFICE_RAFT_LEASE_H
#define POSTOFFICE_RAFT_LEASE_H

#include "base/bounds.h"

#include <raft.h>
#include <stdint.h>

/* A zeroed lease has no answers. */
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

/* Returns the latest time T such that a majority, including this node, has answered requests sent
 * at T or later. 0: none; UINT64_MAX for a sole voter. */
uint64_t lease_since_ms(const struct lease *lease, const struct raft_configuration *configuration,
                        uint64_t self);

#endif
