/* The rules of raft/guard and of elections, each of which can be switched off.
 *
 * The linker redirects every call of a guard here (--wrap), so the code under test needs no hooks.
 * Without its mutant, each wrapper calls the real rule. */
#include "mutants.h"

#include "raft/core/replica_core.h"

bool __real_guard_is_stale(uint64_t current_term, const struct raft_message *message);
bool __wrap_guard_is_stale(uint64_t current_term, const struct raft_message *message);
bool __wrap_guard_is_stale(uint64_t current_term, const struct raft_message *message)
{
    return mutant_now != MUTANT_B1 && __real_guard_is_stale(current_term, message);
}

bool __real_guard_needs_barrier(uint64_t current_term, uint64_t last_term);
bool __wrap_guard_needs_barrier(uint64_t current_term, uint64_t last_term);
bool __wrap_guard_needs_barrier(uint64_t current_term, uint64_t last_term)
{
    return mutant_now != MUTANT_B2 && __real_guard_needs_barrier(current_term, last_term);
}

unsigned __real_guard_split(const struct raft_entry *entries, unsigned count);
unsigned __wrap_guard_split(const struct raft_entry *entries, unsigned count);
unsigned __wrap_guard_split(const struct raft_entry *entries, unsigned count)
{
    return mutant_now == MUTANT_B3 ? count : __real_guard_split(entries, count);
}

bool __real_guard_settles_change(uint64_t pending, uint64_t index);
bool __wrap_guard_settles_change(uint64_t pending, uint64_t index);
bool __wrap_guard_settles_change(uint64_t pending, uint64_t index)
{
    return mutant_now != MUTANT_B3_SETTLE && __real_guard_settles_change(pending, index);
}

bool __real_guard_is_sole_voter(const struct raft_configuration *configuration, uint64_t id);
bool __wrap_guard_is_sole_voter(const struct raft_configuration *configuration, uint64_t id);
bool __wrap_guard_is_sole_voter(const struct raft_configuration *configuration, uint64_t id)
{
    return mutant_now != MUTANT_B4 && __real_guard_is_sole_voter(configuration, id);
}

unsigned __real_guard_trim(uint64_t prev_index, unsigned count, uint64_t commit_index);
unsigned __wrap_guard_trim(uint64_t prev_index, unsigned count, uint64_t commit_index);
unsigned __wrap_guard_trim(uint64_t prev_index, unsigned count, uint64_t commit_index)
{
    return mutant_now == MUTANT_B5 ? 0 : __real_guard_trim(prev_index, count, commit_index);
}

uint64_t __real_guard_refusal_term(uint64_t answer, uint64_t current);
uint64_t __wrap_guard_refusal_term(uint64_t answer, uint64_t current);
uint64_t __wrap_guard_refusal_term(uint64_t answer, uint64_t current)
{
    return mutant_now == MUTANT_B7 ? answer : __real_guard_refusal_term(answer, current);
}

bool __real_guard_takes_rejection(uint64_t current_term, uint64_t match_index,
                                  struct raft_append_entries_result *result);
bool __wrap_guard_takes_rejection(uint64_t current_term, uint64_t match_index,
                                  struct raft_append_entries_result *result);
bool __wrap_guard_takes_rejection(uint64_t current_term, uint64_t match_index,
                                  struct raft_append_entries_result *result)
{
    return mutant_now == MUTANT_B12 ||
           __real_guard_takes_rejection(current_term, match_index, result);
}

bool __real_guard_takes_match(const struct raft_trail *trail, uint64_t match_index, uint64_t index);
bool __wrap_guard_takes_match(const struct raft_trail *trail, uint64_t match_index, uint64_t index);
bool __wrap_guard_takes_match(const struct raft_trail *trail, uint64_t match_index, uint64_t index)
{
    return mutant_now == MUTANT_B16 || __real_guard_takes_match(trail, match_index, index);
}

bool __real_guard_fits_role(uint64_t current_term, bool is_leader, bool installing,
                            const struct raft_message *message);
bool __wrap_guard_fits_role(uint64_t current_term, bool is_leader, bool installing,
                            const struct raft_message *message);
bool __wrap_guard_fits_role(uint64_t current_term, bool is_leader, bool installing,
                            const struct raft_message *message)
{
    return mutant_now == MUTANT_B15 ||
           __real_guard_fits_role(current_term, is_leader, installing, message);
}

bool __real_guard_may_change(uint64_t barrier_index, uint64_t commit_index, uint64_t pending);
bool __wrap_guard_may_change(uint64_t barrier_index, uint64_t commit_index, uint64_t pending);
bool __wrap_guard_may_change(uint64_t barrier_index, uint64_t commit_index, uint64_t pending)
{
    return mutant_now == MUTANT_CHANGE_EARLY
               ? pending == 0
               : __real_guard_may_change(barrier_index, commit_index, pending);
}

bool __real_guard_may_promote(uint64_t match, uint64_t last, uint64_t answer_ms, uint64_t now_ms,
                              uint64_t timeout_ms);
bool __wrap_guard_may_promote(uint64_t match, uint64_t last, uint64_t answer_ms, uint64_t now_ms,
                              uint64_t timeout_ms);
bool __wrap_guard_may_promote(uint64_t match, uint64_t last, uint64_t answer_ms, uint64_t now_ms,
                              uint64_t timeout_ms)
{
    return mutant_now == MUTANT_PROMOTE_EARLY ||
           __real_guard_may_promote(match, last, answer_ms, now_ms, timeout_ms);
}

bool __real_guard_lends_vote(int own_role);
bool __wrap_guard_lends_vote(int own_role);
bool __wrap_guard_lends_vote(int own_role)
{
    return mutant_now != MUTANT_B10 && __real_guard_lends_vote(own_role);
}

uint64_t __real_guard_writes_end(struct guard_writes *writes, uint64_t generation);
uint64_t __wrap_guard_writes_end(struct guard_writes *writes, uint64_t generation);
uint64_t __wrap_guard_writes_end(struct guard_writes *writes, uint64_t generation)
{
    uint64_t last = writes->items[0].last_index;
    uint64_t durable = __real_guard_writes_end(writes, generation);
    return mutant_now == MUTANT_B14 ? last : durable;
}

void __real_replica_await_turn(struct replica *replica);
void __wrap_replica_await_turn(struct replica *replica);
void __wrap_replica_await_turn(struct replica *replica)
{
    if (mutant_now != MUTANT_RANDOM_TURNS)
        __real_replica_await_turn(replica);
}

void __real_replica_prolong_round(struct replica *replica, unsigned failed_ms);
void __wrap_replica_prolong_round(struct replica *replica, unsigned failed_ms);
void __wrap_replica_prolong_round(struct replica *replica, unsigned failed_ms)
{
    __real_replica_prolong_round(replica, mutant_now == MUTANT_SHORT_ROUNDS ? 0 : failed_ms);
}

void __real_guard_discount_wait(struct raft *raft, uint64_t since_ms, uint64_t now_ms);
void __wrap_guard_discount_wait(struct raft *raft, uint64_t since_ms, uint64_t now_ms);
void __wrap_guard_discount_wait(struct raft *raft, uint64_t since_ms, uint64_t now_ms)
{
    if (mutant_now != MUTANT_WRITING_COUNTS)
        __real_guard_discount_wait(raft, since_ms, now_ms);
}
