#include "node.h"

#include "base/memory.h"
#include "members.h"
#include "raft/core/replica_core.h"
#include "storage/model/feature_level.h"
#include "trace.h"
#include "world.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    TAIL_BYTES = 4000, /* So small that entries must be read from disk. */
    BOOTSTRAP_MS = 50,
    LATE_MEMBER_MS = 2000,
    FIRST_INCARNATION = 1 << 16,
    CROWD = 2, /* So few that entries are also held back. */
    PPM = 1000000,
};

/* ---- Clocks ---- */

static uint64_t clock_at(const struct node *node, uint64_t time_ms)
{
    int64_t at = (int64_t)time_ms;
    return node->clock_offset + (uint64_t)(at + at * node->clock_ppm / PPM);
}

uint64_t node_clock_ms(const struct node *node)
{
    uint64_t now = node->world->timeline.now_ms;
    return clock_at(node, now < node->suspended_until_ms ? node->suspended_until_ms : now);
}

void node_suspend(struct node *node, uint64_t ms)
{
    uint64_t now = node->world->timeline.now_ms;
    if (node->paused_until_ms > now)
        return;
    node->clock_offset -= clock_at(node, now + ms) - clock_at(node, now);
    node->suspended_until_ms = node->paused_until_ms = now + ms;
    if (node->replica != NULL && replica_status(node->replica).state == RAFT_LEADER)
        node->suspended_term = replica_status(node->replica).term;
    node->world->result->totals.suspended++;
    trace(node->world, TRACE_SUSPEND, node->id, now + ms, 0, 0);
}

bool node_overslept(const struct node *node)
{
    return node->leading_term != 0 && node->leading_term == node->suspended_term &&
           mutant_now != MUTANT_SUSPEND_LEADER;
}

uint64_t node_wall_ms(const struct node *node)
{
    return WALL_MS + (uint64_t)((int64_t)node->world->timeline.now_ms + node->wall_offset);
}

uint64_t node_due_ms(const struct node *node, uint64_t clock_ms)
{
    uint64_t now = node_clock_ms(node);
    uint64_t left = clock_ms > now ? clock_ms - now : 0;
    uint64_t most = left * (PPM + 50000) / PPM + 2;
    uint64_t due = node->world->timeline.now_ms;
    /* Finds the exact inverse in a few steps, since the drift is a few percent at most. */
    uint64_t low = due;
    uint64_t high = due + most;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (clock_at(node, middle) >= clock_ms)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* ---- Scheduling ---- */

void node_schedule(struct node *node, struct event *event, uint64_t delay_ms)
{
    event->owner = node;
    event->boot = node->boot;
    timeline_add(&node->world->timeline, event, node->world->timeline.now_ms + delay_ms);
}

static void on_timer(struct event *event)
{
    struct node *node = event->owner;
    free(event);
    node->armed_ms = 0;
    if (node->replica != NULL)
        replica_tick(node->replica, node_clock_ms(node));
}

/* Only moves the timer earlier, like the real one. */
static void arm(struct node *node, uint64_t gathered_ms)
{
    uint64_t clock_ms = replica_deadline_ms(node->replica);
    uint64_t due =
        node_due_ms(node, gathered_ms != 0 && gathered_ms < clock_ms ? gathered_ms : clock_ms);
    if (node->armed_ms != 0 && node->armed_ms <= due)
        return;
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_timer;
    node->armed_ms = due;
    node_schedule(node, event, due - node->world->timeline.now_ms);
}

/* ---- Effects ---- */

static void perform_append(struct node *node, struct replica_effect *effect)
{
    uint64_t generation = effect->append.generation;
    oracle_appends(node, effect->append.entries, effect->append.count);
    disk_append(&node->disk, generation, &effect->append.base, effect->append.entries,
                effect->append.count);
    effect->append.base.configuration = NULL;
    effect->append.entries = NULL;
    effect->append.count = 0;
    if (node->world->options.mutant == MUTANT_ACKNOWLEDGE_EARLY)
        replica_persisted(node->replica, node_clock_ms(node), generation);
}

static void perform(struct node *node)
{
    struct replica_effect effect;
    while (replica_next_effect(node->replica, &effect)) {
        switch (effect.type) {
        case REPLICA_PERSIST_VOTE:
            if (node->world->options.mutant == MUTANT_FORGET_VOTES)
                replica_vote_persisted(node->replica, node_clock_ms(node));
            else
                disk_vote(&node->disk, effect.vote.term, effect.vote.vote);
            break;
        case REPLICA_APPEND:
            perform_append(node, &effect);
            break;
        case REPLICA_SEND:
            network_send(node, &effect.send.message, &effect.send.stamp);
            break;
        }
        replica_effect_close(&effect);
    }
}

/* An entry that is not in memory is read from the disk. */
static bool hand_over_one(struct node *node)
{
    struct entry entry;
    const struct entry *found = &entry;
    enum replica_offer offer = replica_peek(node->replica, &entry);
    if (offer == REPLICA_NOTHING)
        return false;
    if (offer == REPLICA_ABSENT) {
        found = entry_array_at(&node->disk.durable, entry.index);
        if (found == NULL && node->world->options.mutant != MUTANT_NONE)
            found = entry_array_at(&node->disk.written, entry.index);
        if (found == NULL) {
            oracle_violate(node->world, "node %u lacks committed entry %lu", node->id,
                           (unsigned long)entry.index);
            return false;
        }
    }
    oracle_handed(node, found);
    if (found->type == ENTRY_COMMAND)
        node_apply(node, found);
    replica_handed(node->replica);
    return true;
}

static enum replica_path path_to(void *node, uint64_t raft_id)
{
    enum replica_path path = network_path(node, raft_id);
    if ((mutant_now == MUTANT_CLOSE_UNSEEN && path == REPLICA_PATH_CLOSED) ||
        (mutant_now == MUTANT_BLOCKED_STAYS && path == REPLICA_PATH_BLOCKED))
        return REPLICA_PATH_OPEN;
    return path;
}

static void watch_paths(struct node *node)
{
    struct replica *replica = node->replica;
    node->world->result->totals.resigned +=
        replica_watch_paths(replica, node_clock_ms(node), path_to, node);
    struct replica_status status = replica_status(replica);
    if (mutant_now == MUTANT_HURRY_PAST_PROMISE && status.state == RAFT_FOLLOWER &&
        status.leader_id != 0 && network_path(node, status.leader_id) == REPLICA_PATH_CLOSED) {
        replica->promise_until_ms = 0;
        guard_set_election_wait(&replica->raft, node->id * HEARTBEAT_MS);
    }
}

void node_turn(struct node *node)
{
    struct error error = {0};
    if (!node->up || node->replica == NULL)
        return;
    perform(node);
    while (!world_is_red(node->world) && hand_over_one(node))
        ;
    replica_allow_changes(node->replica,
                          catalog_identity(node->catalog)->level >= FEATURE_LEVEL_KNOWN);
    watch_paths(node);
    node_announce(node);
    node_transfer_step(node);
    leadership_run(node->leadership, node_wall_ms(node));
    pullers_turn(node);
    uint64_t gathered_ms = proposer_pump(node->proposer, node_clock_ms(node));
    network_read(node);
    if (journal_no_space(node))
        node_store_forget(node);
    perform(node);
    oracle_check(node);
    if (replica_failure(node->replica, &error) != 0)
        oracle_violate(node->world, "node %u: %s", node->id, error.text);
    arm(node, gathered_ms);
}

/* ---- Events ---- */

static void mutate(struct node *node)
{
    struct replica *replica = node->replica;
    if (node->world->options.mutant == MUTANT_FORGET_PROMISE)
        replica->promise_until_ms = 0;
}

const char *node_address_of(const struct node *node, uint64_t raft_id)
{
    unsigned count = node->replica == NULL ? 0 : replica_members(node->replica);
    for (unsigned i = 0; i < count; i++) {
        struct replica_member member = replica_member(node->replica, i);
        if (member.id == raft_id)
            return member.address;
    }
    return NULL;
}

void node_receive(struct node *node, uint64_t from, const struct raft_message *message,
                  const struct frame_stamp *stamp, struct entry *entries)
{
    if (node->replica == NULL) {
        for (unsigned i = 0;
             message->type == RAFT_APPEND_ENTRIES && i < message->append_entries.n_entries; i++)
            entry_unref(&entries[i]);
        return;
    }
    node_level_hear(node, from);
    mutate(node);
    replica_receive(node->replica, node_clock_ms(node), from, message, stamp, entries);
    mutate(node);
}

void node_receive_part(struct node *node, uint64_t from)
{
    if (node->replica == NULL)
        return;
    mutate(node);
    replica_receiving(node->replica, node_clock_ms(node), from);
    mutate(node);
}

void node_vote_written(struct node *node)
{
    replica_vote_persisted(node->replica, node_clock_ms(node));
}

void node_entries_written(struct node *node, uint64_t generation)
{
    if (node->world->options.mutant != MUTANT_ACKNOWLEDGE_EARLY)
        replica_persisted(node->replica, node_clock_ms(node), generation);
}

/* The real node logs "fatal error; this node stops". */
void node_disk_failed(struct node *node)
{
    trace(node->world, TRACE_GONE, node->id, 0, 0, 0);
    if (node->world->members_change && node->world->quiet) {
        members_empty(node); /* It gets a new disk. */
        return;
    }
    node->gone = true;
    node_crash(node);
}

/* ---- Bootstrapping ---- */

/* Makes the first entry, in which all members are voters. */
static struct entry first_entry(const struct world *world)
{
    struct raft_configuration configuration;
    struct raft_buffer bytes;
    char address[16];
    raft_configuration_init(&configuration);
    for (unsigned i = 0; i < world->initial_members; i++) {
        snprintf(address, sizeof address, "n%u:1", i + 1);
        raft_configuration_add(&configuration, FIRST_INCARNATION | (i + 1), address, RAFT_VOTER);
    }
    raft_configuration_encode(&configuration, &bytes);
    raft_configuration_close(&configuration);
    struct buffer *buffer = entry_copy(slice_of(bytes.base, bytes.len));
    raft_free(bytes.base);
    return (struct entry){.index = 1,
                          .term = 1,
                          .checksum = entry_checksum(buffer_slice(buffer)),
                          .type = ENTRY_CHANGE,
                          .payload = buffer_slice(buffer),
                          .buffer = buffer};
}

static void start_replica(struct node *node)
{
    const struct disk *disk = &node->disk;
    const struct entry_array *entry_array = &disk->durable;
    struct error error = {0};
    const struct replica_options options = {
        .id = disk->raft_id,
        .address = node->address,
        .election_timeout_ms = ELECTION_MS,
        .heartbeat_ms = HEARTBEAT_MS,
        .seed = (unsigned)dice_bits(&node->world->dice),
        .tail_bytes = TAIL_BYTES,
    };
    struct log_found found = {0};
    uint64_t applied = store_applied_index(node->store);
    int rc = journal_open(node, applied, &found, &error);
    if (rc == 0 && entry_array->last < applied)
        rc = error_set(&error, ERR_CORRUPT, "the store has %lu, the log ends at %lu",
                       (unsigned long)applied, (unsigned long)entry_array->last);
    if (rc != 0) {
        log_found_close(&found);
        damage_met(node, &error);
        return;
    }
    const struct replica_start start = {
        .now_ms = node_clock_ms(node),
        .term = disk->term,
        .vote = disk->vote,
        .base = disk->base,
        .entries = found.entries + (entry_array->base - found.base.index),
        .count = entry_array->last - entry_array->base,
        .applied_index = applied,
    };
    if (replica_new(&options, &start, &node->replica, &error) != 0)
        oracle_violate(node->world, "node %u: %s", node->id, error.text);
    log_found_close(&found);
    node->seen_commit = entry_array->base > applied ? entry_array->base : applied;
}

static void record_state(struct node *node, unsigned to)
{
    uint8_t bootstrap_message[BOOTSTRAP_MESSAGE_BYTES];
    bootstrap_encode(&node->bootstrap, bootstrap_message);
    network_send_bootstrap(node, to, bootstrap_message);
}

static void on_bootstrap(struct event *event)
{
    struct node *node = event->owner;
    free(event);
    if (node->replica != NULL || node->newcomer)
        return;
    for (unsigned i = 0; i < node->world->initial_members; i++)
        if (i != node->number)
            record_state(node, i);
    struct event *again = memory_new_zeroed(1, sizeof *again);
    again->run = on_bootstrap;
    node_schedule(node, again, BOOTSTRAP_MS);
}

static void found(struct node *node, uint64_t log_id)
{
    struct entry first = first_entry(node->world);
    trace(node->world, TRACE_FOUND, node->id, log_id, 0, 0);
    oracle_founded(node, log_id);
    node->disk.raft_id = FIRST_INCARNATION | node->id;
    disk_create_log(&node->disk, log_id, &first);
    entry_unref(&first);
    bootstrap_init_done(&node->bootstrap, node->id, node->disk.nonce, log_id);
    start_replica(node);
}

/* Others have a cluster that this node cannot follow: it has lost its data, or is only late. */
static void check_missed_bootstrap(struct node *node, int rc, const struct error *error)
{
    uint64_t now = node->world->timeline.now_ms;
    uint64_t *since = &node->joining.waits_since_ms;
    if (rc != 0 && !node->world->members_change && node->disk.lost_id == 0)
        oracle_violate(node->world, "node %u hears: %s", node->id, error->text);
    *since = *since == 0 ? now : *since;
    if (rc != 0 || now > *since + LATE_MEMBER_MS)
        node_join_empty(node);
}

/* The mutant counts silent members as agreeing. */
static void mutate_bootstrap(struct node *node, unsigned from)
{
    struct bootstrap *bootstrap = &node->bootstrap;
    for (unsigned i = 0; node->disk.lost_id != 0 && i < bootstrap->count; i++)
        if (bootstrap->members[i].nonce == 0 && bootstrap->members[i].node_id != from + 1)
            bootstrap->members[i].nonce = 1;
}

void node_receive_bootstrap(struct node *node, unsigned from, const uint8_t *bootstrap_message)
{
    struct slice bytes = slice_of(bootstrap_message, BOOTSTRAP_MESSAGE_BYTES);
    struct error error = {0};
    uint64_t log_id = 0;
    if (node->newcomer)
        return;
    if (mutant_now == MUTANT_EMPTIED_FOUND)
        mutate_bootstrap(node, from);
    int rc = bootstrap_receive(&node->bootstrap, from + 1, bytes, &log_id, &error);
    if (rc == 0 && log_id != 0 && node->replica == NULL)
        found(node, log_id);
    else if (rc != 0 || (node->replica == NULL && !bootstrap_sender_waits(bytes)))
        check_missed_bootstrap(node, rc, &error);
    if (bootstrap_sender_waits(bytes) && node->bootstrap.log_id != 0)
        record_state(node, from);
}

static void begin_bootstrap(struct node *node)
{
    struct world *world = node->world;
    struct cluster_address members[NODES_MAX];
    static const char *const addresses[NODES_MAX] = {"n1:1", "n2:1", "n3:1", "n4:1", "n5:1"};
    for (unsigned i = 0; i < world->initial_members; i++)
        members[i] = (struct cluster_address){.node_id = i + 1, .address = addresses[i]};
    node->joining.waits_since_ms = 0;
    if (node->disk.nonce == 0)
        node->disk.nonce = dice_bits(&world->dice) | 1;
    bootstrap_init(&node->bootstrap, node->id, node->disk.nonce, members, world->initial_members);
    for (unsigned i = 0; i < world->initial_members; i++)
        bootstrap_set_peer(&node->bootstrap, i + 1, true, false);
    if (world->initial_members == 1) {
        found(node, node->disk.nonce);
        return;
    }
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_bootstrap;
    node_schedule(node, event, 1);
}

/* ---- Start and stop ---- */

void node_init(struct node *node, struct world *world, unsigned number)
{
    struct dice *dice = &world->dice;
    *node = (struct node){.world = world, .number = number, .id = number + 1};
    snprintf(node->directory, sizeof node->directory, "%s/n%u", world->options.directory,
             number + (world->options.is_centre ? NODES_MAX : 0));
    node->clock_offset = dice_below(dice, 1000000);
    node->clock_ppm = (int64_t)dice_below(dice, 40001) - 20000;
    node->wall_offset = (int64_t)dice_below(dice, 2001) - 1000;
    node->cluster.node = node;
    snprintf(node->address, sizeof node->address, "n%u:1", node->id);
    disk_init(&node->disk, node);
}

void node_wipe(struct node *node)
{
    assert(!node->up);
    disk_wipe(&node->disk);
    node_join_wipe(node);
    node->damage = DAMAGE_NONE;
    node->differs = false;
    node->asks_to_leave = false;
    node->newcomer = false;
    /* A node that began alone must be told that there are others now. */
    if (node->number >= node->world->initial_members || node->world->initial_members == 1)
        node_join_empty(node);
}

void node_boot(struct node *node)
{
    assert(!node->up && !node->gone && !node->away);
    damage_check_log(node);
    node->up = true;
    node->gives_up = false;
    node->boot++;
    node->paused_until_ms = 0;
    node->seen_term = 0;
    node->seen_state = -1;
    trace(node->world, TRACE_BOOT, node->id, node->boot, node->disk.durable.last, node->disk.term);
    node_level_boot(node);
    secrets_boot(node);
    node_join_boot(node);
    node_store_open(node);
    node->proposer = proposer_new(CROWD);
    proposer_attach(node->proposer, &node->cluster);
    node->leadership = node_leadership_new(node);
    if (node->gives_up || (node->disk.log_id == 0 && node->newcomer)) {
        bootstrap_init_done(&node->bootstrap, node->id, 0, 0);
    } else if (node->disk.log_id == 0) {
        begin_bootstrap(node);
    } else {
        bootstrap_init_done(&node->bootstrap, node->id, node->disk.nonce, node->disk.log_id);
        start_replica(node);
    }
    node_turn(node);
}

void node_crash(struct node *node)
{
    if (!node->up)
        return;
    trace(node->world, TRACE_CRASH, node->id, node->disk.durable.last, node->disk.term, 0);
    oracle_crashed(node);
    node->up = false;
    network_announce_close(node->world);
    pullers_crash(node);
    leadership_free(node->leadership);
    proposer_free(node->proposer);
    link_turns_close(&node->link_turns);
    replica_free(node->replica);
    for (unsigned i = 0; i < NODES_MAX; i++)
        sender_close(&node->senders[i]);
    memset(node->senders, 0, sizeof node->senders);
    node->reading = false;
    node->leadership = NULL;
    node->proposer = NULL;
    node->replica = NULL;
    node_join_crash(node);
    node_store_crash(node);
    disk_crash(&node->disk);
    node->leading_term = 0;
    node->elected = false;
    node->in_flight = 0;
    node->armed_ms = 0;
    node->wake_ms = 0;
    node->requests = 0;
    node->maintenance_works = false;
    node->leadership_transfer = (struct leadership_transfer){0};
    node->transfer = (struct transfer){0};
    node->paused_until_ms = 0;
    node->suspended_until_ms = 0;
}

void node_close(struct node *node)
{
    node_crash(node);
    buffer_unref(node->joining.base.configuration);
    for (size_t i = 0; i < node->waiting.count; i++)
        event_drop(node->waiting.events[i]);
    free(node->waiting.events);
    disk_close(&node->disk);
}
