/* guard.h - the rules that stand between the outside and raft_step().
 *
 * libraft's step core (0.22.1) is correct only if it is driven by certain rules, and it has defects
 * that lose committed entries, crash, or leave a cluster without a leader. Simulation and review
 * found B1 to B16. Each rule here avoids one of them and carries its number. `replica` applies
 * them; nothing else calls raft_step().
 *
 * All but the last section are pure: state in, verdict out. The Raft paper is Ongaro and
 * Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014).
 * Thread: any. */
#ifndef POSTOFFICE_RAFT_GUARD_H
#define POSTOFFICE_RAFT_GUARD_H

#include <raft.h>

/* B1: the core answers a message of an older term with an uninitialised index that may read as
 * success. If this returns true, do not step the message; answer an AppendEntries or
 * InstallSnapshot with guard_stale_answer(). */
bool guard_is_stale(uint64_t current_term, const struct raft_message *message);
/* Returns a result that is neither success nor rejection: the sender only learns the newer term. */
struct raft_append_entries_result guard_stale_answer(uint64_t current_term);

/* B2: a leader must have committed an entry of its own term before it changes the membership
 * (Ongaro's note to the raft-dev list, 2015), and the core does not always write one. Returns
 * whether to submit a barrier now. */
bool guard_needs_barrier(uint64_t current_term, uint64_t last_term);
/* Returns whether a CHANGE may be submitted: this leader's barrier (0: none yet) is committed, and
 * no other CHANGE is pending. B15: submit it alone. */
bool guard_may_change(uint64_t barrier_index, uint64_t commit_index, uint64_t pending_change_index);

/* B3: the core assumes that a CHANGE is the first entry of its message. Returns how many entries to
 * step next, so that this holds: at least 1 unless count is 0. */
unsigned guard_split(const struct raft_entry *entries, unsigned count);
/* B3, second half: before a new CHANGE is stepped, a pending earlier one must become the committed
 * configuration. The leader would not have sent the second before the first was committed. Returns
 * whether to fire RAFT_CONFIGURATION for pending_index first. */
bool guard_settles_change(uint64_t pending_index, uint64_t change_index);

/* B4: a sole voter elects itself without a new term. If this returns true, increment the term and
 * vote for this node, durably, before RAFT_START. */
bool guard_is_sole_voter(const struct raft_configuration *configuration, uint64_t id);

/* B5: the core appends a late message that begins in the compacted prefix at a wrong index. Returns
 * how many of the `count` entries after prev_index to skip, so that the rest begins after
 * commit_index. */
unsigned guard_trim(uint64_t prev_index, unsigned count, uint64_t commit_index);

/* B6: the core's commit index may go back; ours never does. */
uint64_t guard_commit(uint64_t own, uint64_t core);

/* B7: in a refused vote the core echoes the candidate's term, so a candidate that is behind learns
 * nothing. Returns the term to send. */
uint64_t guard_refusal_term(uint64_t answer_term, uint64_t current_term);

/* B8: a vote result counts only for a candidate, and only in the phase that it belongs to. */
bool guard_counts_vote(bool is_candidate, bool in_pre_vote,
                       const struct raft_request_vote_result *result);

/* B10: a new voter refuses to vote until its own log says that it is one. So a learner is promoted
 * only if it has the whole log and has answered within an election timeout. */
bool guard_may_promote(uint64_t match_index, uint64_t last_index, uint64_t last_answer_ms,
                       uint64_t now_ms, uint64_t election_timeout_ms);

/* B10, second half: the leader may still die before the new voter has that entry, and the next one
 * may need its vote. A candidate asks only the voters of its own log. Returns whether to answer as
 * a voter that has no leader. */
bool guard_lends_vote(int own_role);

/* B12: a stale rejection must not move the leader's view of a follower below its match index.
 * Returns whether to step the result, whose last_log_index may have been raised. */
bool guard_takes_rejection(uint64_t current_term, uint64_t match_index,
                           struct raft_append_entries_result *result);

/* B13: while a member receives nothing, the core's deadline stays in the past. Returns when to fire
 * next. */
uint64_t guard_deadline(uint64_t core_deadline_ms, uint64_t last_fired_ms, uint64_t heartbeat_ms);

/* B15: returns whether the message may be stepped in this role. A leader accepts no entries of its
 * own term, and nobody accepts a second snapshot while installing one. */
bool guard_fits_role(uint64_t current_term, bool is_leader, bool installing,
                     const struct raft_message *message);

/* B16: the core probes again from the match index, and wants a snapshot if it lacks that entry's
 * term. But a heartbeat's answer may name only the follower's commit index, although its log goes
 * further. Returns whether a successful answer's index may become the match index. */
bool guard_takes_match(const struct raft_trail *trail, uint64_t match_index, uint64_t index);

/* B14: the core must never be told that entries are durable which it has truncated since. Every
 * write gets a generation, and later writes show which of its entries are still current. A zeroed
 * struct is empty. */
struct guard_writes {
    struct guard_write {
        uint64_t generation;
        uint64_t first_index;
        uint64_t last_index;
    } * items;
    size_t count;
    size_t capacity;
    uint64_t last_generation;
};

/* Records the start of a write, and returns its generation. */
uint64_t guard_writes_begin(struct guard_writes *writes, uint64_t first_index, uint64_t last_index);
/* Records that the oldest write is durable; writes finish in order. Returns the index up to which
 * the log is durable and current, or 0 if none of this write's entries is current. */
uint64_t guard_writes_end(struct guard_writes *writes, uint64_t generation);
void guard_writes_close(struct guard_writes *writes);

/* --- Writes to the core's fields ---
 *
 * libraft has no functions for these, and no other code writes to its fields. Check each against
 * the source of a new version. */

/* Removes the tracer, for which the core formats a text at every event. Sets the core's time, which
 * raft_init() takes only from libraft's own I/O. */
void guard_prepare(struct raft *raft, uint64_t now_ms);

/* B4: begins a new term with a vote for this node, which the core omits for a sole voter. */
void guard_begin_term(struct raft *raft);

/* B10: sets this node's role, so that a learner can answer as a voter. */
void guard_set_role(struct raft *raft, int role);

/* Makes a follower forget its leader. While it has one, the core refuses all votes: a voter until
 * its own timeout, so that an election needs the later of two, and a learner for ever (B10). */
void guard_forget_leader(struct raft *raft);

/* Allows a second snapshot at this index. The core asserts that the previous one has another. */
void guard_allow_snapshot(struct raft *raft, uint64_t index);

/* Sets how long after the start of its election timer a follower or candidate asks for votes. The
 * core draws one to two timeouts: too long for a dead leader, and too short for slow disks. It
 * draws again whenever it resets the timer. */
void guard_set_election_wait(struct raft *raft, unsigned wait_ms);
/* Returns that wait if this node is a candidate past its pre-vote, else 0. */
unsigned guard_round_ms(struct raft *raft);

/* Takes the time since since_ms off the election timer. The core also counts the time in which a
 * vote is written, so a voter with a slow disk would depose the candidate that it votes for. */
void guard_discount_wait(struct raft *raft, uint64_t since_ms, uint64_t now_ms);

#endif
