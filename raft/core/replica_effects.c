/* The queue of effects, which is filled from the core's updates. */
#include "raft/core/replica_core.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* --- The queue ---------------------------------------------------------- */

static struct replica_effect *effect_at(const struct replica *replica, size_t i)
{
    return &replica->effects[(replica->effects_start + i) & (replica->effects_capacity - 1)];
}

struct replica_effect *replica_push_effect(struct replica *replica)
{
    if (replica->effects_count == replica->effects_capacity) {
        size_t capacity = replica->effects_capacity == 0 ? 16 : replica->effects_capacity * 2;
        struct replica_effect *effects = memory_new(capacity * sizeof *effects);
        for (size_t i = 0; i < replica->effects_count; i++)
            effects[i] = *effect_at(replica, i);
        free(replica->effects);
        replica->effects = effects;
        replica->effects_start = 0;
        replica->effects_capacity = capacity;
    }
    struct replica_effect *effect = effect_at(replica, replica->effects_count++);
    memset(effect, 0, sizeof *effect);
    return effect;
}

struct replica_effect *replica_push_send(struct replica *replica, uint64_t to)
{
    if (replica->holding && replica->effects_count >= BOUND_HELD_MESSAGES)
        return NULL;
    struct replica_effect *effect = replica_push_effect(replica);
    effect->type = REPLICA_SEND;
    effect->send.to = to;
    return effect;
}

void replica_push_vote(struct replica *replica)
{
    struct replica_effect *effect = replica_push_effect(replica);
    effect->type = REPLICA_PERSIST_VOTE;
    effect->vote.term = raft_current_term(&replica->raft);
    effect->vote.vote = raft_voted_for(&replica->raft);
}

bool replica_next_effect(struct replica *replica, struct replica_effect *ret)
{
    if (replica->effects_count == 0 || replica->holding)
        return false;
    *ret = *effect_at(replica, 0);
    replica->effects_start = (replica->effects_start + 1) & (replica->effects_capacity - 1);
    replica->effects_count--;
    replica->holding = ret->type == REPLICA_PERSIST_VOTE;
    replica->holding_since_ms = replica->now_ms;
    return true;
}

void replica_effect_close(struct replica_effect *effect)
{
    if (effect->type != REPLICA_APPEND)
        return;
    for (size_t i = 0; i < effect->append.count; i++)
        entry_unref(&effect->append.entries[i]);
    free(effect->append.entries);
    buffer_unref(effect->append.base.configuration);
    effect->append.entries = NULL;
    effect->append.count = 0;
    effect->append.base.configuration = NULL;
}

void replica_drop_effects(struct replica *replica)
{
    for (size_t i = 0; i < replica->effects_count; i++)
        replica_effect_close(effect_at(replica, i));
    free(replica->effects);
}

/* --- The core's update -------------------------------------------------- */

/* Joins the core's entry with the payload that came with the event. Copies entries that the core
 * has made itself (its barrier). */
static struct entry own_entry(struct replica *replica, uint64_t index, const struct raft_entry *raw)
{
    struct entry entry = {
        .index = index,
        .term = raw->term,
        .type = (enum entry_type)raw->type,
    };
    struct slice bytes = slice_of(raw->buf.base, raw->buf.len);
    const struct raft_entry *first = replica->incoming_raw;
    bool brought = first != NULL && raw >= first && raw < first + replica->incoming_count;
    struct entry *source = brought ? &replica->incoming[raw - first] : NULL;
    /* A CHANGE needs a buffer of its own, because it outlives its neighbours. */
    if (brought &&
        (entry.type != ENTRY_CHANGE || source->buffer->length == source->payload.length)) {
        entry.buffer = source->buffer;
        entry.payload = source->payload;
        entry.checksum = source->checksum;
        source->buffer = NULL;
        return entry;
    }
    entry.checksum = brought ? source->checksum : entry_checksum(bytes);
    entry.buffer = entry_copy(bytes);
    if (entry.buffer == NULL)
        abort(); /* A few hundred bytes. */
    entry.payload = buffer_slice(entry.buffer);
    return entry;
}

static void take_entries(struct replica *replica, const struct raft_update *update)
{
    uint64_t first = update->entries.index;
    size_t count = update->entries.n;
    const struct replica_change *change = replica_change_at(replica, first - 1);
    if (first <= replica->tail.last_index) {
        tail_truncate(&replica->tail, first);
        replica_cut_changes(replica, first);
    }
    struct replica_effect *effect = replica_push_effect(replica);
    effect->type = REPLICA_APPEND;
    effect->append.generation = guard_writes_begin(&replica->writes, first, first + count - 1);
    effect->append.base.index = first - 1;
    effect->append.base.term = tail_term(&replica->tail, first - 1);
    if (change != NULL) {
        effect->append.base.configuration_index = change->index;
        effect->append.base.configuration = buffer_ref(change->bytes);
    }
    effect->append.count = count;
    effect->append.entries = memory_new_zeroed(count, sizeof *effect->append.entries);
    for (size_t i = 0; i < count; i++) {
        struct entry entry = own_entry(replica, first + i, &update->entries.batch[i]);
        entry_ref(&entry);
        effect->append.entries[i] = entry;
        if (entry.type == ENTRY_CHANGE)
            replica_add_change(replica, entry.index, entry.buffer);
        tail_append(&replica->tail, &entry);
    }
    raft_free(update->entries.batch[0].batch);
}

static void stamp_result(const struct replica *replica, struct replica_effect *effect)
{
    if (effect->send.message.append_entries_result.term == replica->followed_term &&
        effect->send.to == replica->followed_id)
        effect->send.stamp = (struct frame_stamp){
            .promise_ms = replica->options.election_timeout_ms,
            .time_ms = replica->followed_stamp.time_ms,
        };
}

static void take_message(struct replica *replica, const struct raft_message *message)
{
    struct replica_effect *effect = replica_push_send(replica, message->server_id);
    if (effect == NULL)
        return;
    struct raft_message *copy = &effect->send.message;
    *copy = *message;
    /* The pointers lead into the core, and are valid only until its next step. */
    copy->server_address = NULL;
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        copy->append_entries.entries = NULL;
        effect->send.stamp = (struct frame_stamp){.time_ms = replica->now_ms};
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        stamp_result(replica, effect);
        break;
    case RAFT_REQUEST_VOTE:
        /* The core would also disrupt in later terms, which may have a leader that has not allowed
         * it. */
        if (copy->request_vote.term != replica->disrupt_term)
            copy->request_vote.disrupt_leader = false;
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        if (!copy->request_vote_result.vote_granted)
            copy->request_vote_result.term = guard_refusal_term(copy->request_vote_result.term,
                                                                raft_current_term(&replica->raft));
        break;
    case RAFT_INSTALL_SNAPSHOT:
    case RAFT_TIMEOUT_NOW:
        break;
    }
}

static void take_messages(struct replica *replica, const struct raft_update *update)
{
    for (unsigned i = 0; i < update->messages.n; i++)
        take_message(replica, &update->messages.batch[i]);
}

void replica_take_update(struct replica *replica, const struct raft_update *update)
{
    /* The core never gets an InstallSnapshot. */
    assert((update->flags & (RAFT_UPDATE_SNAPSHOT)) == 0);
    if (update->flags & (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR))
        replica_push_vote(replica);
    if (update->flags & (RAFT_UPDATE_ENTRIES))
        take_entries(replica, update);
    if (update->flags & (RAFT_UPDATE_MESSAGES))
        take_messages(replica, update);
    replica->commit_index = guard_commit(replica->commit_index, raft_commit_index(&replica->raft));
}
