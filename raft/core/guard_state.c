/* The guards that write to the core's fields. guard.h gives the reason for each. */
#include "raft/core/guard.h"

#include <assert.h>

void guard_prepare(struct raft *raft, uint64_t now_ms)
{
    raft->tracer = NULL;
    raft->now = now_ms;
}

void guard_begin_term(struct raft *raft)
{
    raft->current_term++;
    raft->voted_for = raft->id;
}

void guard_set_role(struct raft *raft, int role)
{
    for (unsigned i = 0; i < raft->configuration.n; i++)
        if (raft->configuration.servers[i].id == raft->id)
            raft->configuration.servers[i].role = role;
}

void guard_forget_leader(struct raft *raft)
{
    if (raft_state(raft) != RAFT_FOLLOWER)
        return;
    raft_free(raft->follower_state.current_leader.address);
    raft->follower_state.current_leader.address = NULL;
    raft->follower_state.current_leader.id = 0;
}

void guard_allow_snapshot(struct raft *raft, uint64_t index)
{
    if (raft->trail.snapshot.index == index)
        raft->trail.snapshot.index--;
}

void guard_set_election_wait(struct raft *raft, unsigned wait_ms)
{
    assert(raft_state(raft) != RAFT_LEADER);
    if (raft_state(raft) == RAFT_FOLLOWER)
        raft->follower_state.randomized_election_timeout = wait_ms;
    else
        raft->candidate_state.randomized_election_timeout = wait_ms;
}

unsigned guard_round_ms(struct raft *raft)
{
    return raft_state(raft) == RAFT_CANDIDATE && !raft->candidate_state.in_pre_vote
               ? raft->candidate_state.randomized_election_timeout
               : 0;
}

void guard_discount_wait(struct raft *raft, uint64_t since_ms, uint64_t now_ms)
{
    uint64_t start_ms = raft->election_timer_start;
    if (raft_state(raft) != RAFT_LEADER)
        raft->election_timer_start = start_ms < since_ms ? start_ms + (now_ms - since_ms) : now_ms;
}
