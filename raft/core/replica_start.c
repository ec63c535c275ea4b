/* Starts a replica from the state on disk, and frees it. */
#include "raft/core/replica_core.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* Loads the log's terms and configurations. */
static void load_log(struct replica *replica, const struct replica_start *start)
{
    tail_init(&replica->tail, start->base.index, start->base.term, replica->options.tail_bytes);
    if (start->base.configuration != NULL)
        replica_add_change(replica, start->base.configuration_index, start->base.configuration);
    for (size_t i = 0; i < start->count; i++) {
        const struct entry *entry = &start->entries[i];
        assert(entry->index == start->base.index + 1 + i);
        tail_skip(&replica->tail, entry->term);
        if (entry->type == ENTRY_CHANGE)
            replica_add_change(replica, entry->index, entry->buffer);
    }
}

/* A sole voter starts in a new term and votes for itself. A snapshot may have a later term than the
 * vote file. */
static int start_term(struct replica *replica, const struct replica_start *start,
                      uint64_t *ret_term, uint64_t *ret_vote)
{
    struct raft_configuration configuration;
    uint64_t last = replica->tail.last_index;
    const struct replica_change *newest = replica_change_at(replica, last);
    uint64_t last_term = tail_term(&replica->tail, last);
    bool is_behind = start->term < last_term;
    *ret_term = is_behind ? last_term : start->term;
    *ret_vote = is_behind ? 0 : start->vote;
    if (newest == NULL)
        return 0;
    int rc = replica_decode_change(newest, &configuration);
    if (rc != 0)
        return rc;
    if (guard_is_sole_voter(&configuration, replica->options.id)) {
        *ret_term += 1;
        *ret_vote = replica->options.id;
    }
    raft_configuration_close(&configuration);
    if (*ret_term == start->term)
        return 0;
    struct replica_effect *effect = replica_push_effect(replica);
    effect->type = REPLICA_PERSIST_VOTE;
    effect->vote.term = *ret_term;
    effect->vote.vote = *ret_vote;
    return 0;
}

/* The core sees the store as a snapshot, and the entries up to there as its trail. */
static int start_core(struct replica *replica, const struct replica_start *start)
{
    struct raft_event event = {.type = RAFT_START};
    struct raft_snapshot_metadata metadata = {0};
    uint64_t term;
    uint64_t vote;
    int rc = start_term(replica, start, &term, &vote);
    if (rc != 0)
        return rc;
    event.start.term = term;
    event.start.voted_for = vote;
    event.start.start_index = start->base.index + 1;
    event.start.n_entries = (unsigned)start->count;
    uint64_t snapshot = replica->handed_index;
    if (snapshot > 0) {
        const struct replica_change *change = replica_change_at(replica, snapshot);
        if (change == NULL)
            return RAFT_CORRUPT;
        metadata.index = snapshot;
        metadata.term = tail_term(&replica->tail, snapshot);
        metadata.configuration_index = change->index;
        rc = replica_decode_change(change, &metadata.configuration);
        if (rc != 0)
            return rc;
        event.start.metadata = &metadata;
        replica->settled_index = change->index;
    }
    struct raft_entry *entries = replica_core_entries(start->entries, start->count);
    event.start.entries = entries;
    rc = replica_step(replica, start->now_ms, &event);
    free(entries);
    return rc;
}

int replica_new(const struct replica_options *options, const struct replica_start *start,
                struct replica **ret, struct error *error)
{
    struct replica *replica = memory_new_zeroed(1, sizeof *replica);
    replica->options = *options;
    replica->now_ms = start->now_ms;
    replica->handed_index =
        start->applied_index > start->base.index ? start->applied_index : start->base.index;
    replica->commit_index = replica->handed_index;
    assert(replica->handed_index <= start->base.index + start->count);
    int rc = raft_init(&replica->raft, NULL, NULL, options->id, options->address);
    if (rc != 0) {
        free(replica);
        return error_set(error, ERR_NO_MEMORY, "start the Raft core: %s", raft_strerror(rc));
    }
    guard_prepare(&replica->raft, start->now_ms);
    raft_seed(&replica->raft, options->seed);
    raft_set_election_timeout(&replica->raft, options->election_timeout_ms);
    raft_set_heartbeat_timeout(&replica->raft, options->heartbeat_ms);
    raft_set_pre_vote(&replica->raft, true);
    /* The core thinks that a member which is too far behind installs a snapshot. That member may
     * return with one at any time, so the core must keep probing it. */
    raft_set_install_snapshot_timeout(&replica->raft, options->election_timeout_ms);
    raft_set_max_inflight_entries(&replica->raft, REPLICA_WINDOW_ENTRIES);
    /* B9: at the threshold the core refuses its own barrier. Space is checked before submitting. */
    raft_set_capacity_threshold(&replica->raft, 0);
    load_log(replica, start);
    /* It may have followed a leader until just now. */
    replica->promise_until_ms = start->now_ms + (start->promise_ms > options->election_timeout_ms
                                                     ? start->promise_ms
                                                     : options->election_timeout_ms);
    rc = start_core(replica, start);
    if (rc != 0) {
        replica_free(replica);
        return error_set(error, rc == RAFT_NOMEM ? ERR_NO_MEMORY : ERR_CORRUPT,
                         "the Raft core refused the log: %s", raft_strerror(rc));
    }
    *ret = replica;
    return 0;
}

void replica_free(struct replica *replica)
{
    if (replica == NULL)
        return;
    replica_drop_effects(replica);
    replica_cut_changes(replica, 0);
    free(replica->changes);
    guard_writes_close(&replica->writes);
    tail_close(&replica->tail);
    raft_close(&replica->raft, NULL);
    free(replica);
}
