/* Fixed schedules for rules that random faults hardly ever test. Each starts in a calm world and
 * does just what its rule is for. With the rule, each passes. */
#include "scripts.h"

#include "base/memory.h"
#include "batches.h"
#include "faults.h"
#include "link.h"
#include "members.h"
#include "raft/core/replica_core.h"
#include "scenes.h"
#include "storage/model/feature_level.h"
#include "trace.h"
#include "world.h"

#include <stdlib.h>
#include <string.h>

enum { CALM_MS = 2500 };

/* ---- Helpers ---- */

void run_for(struct world *world, uint64_t ms)
{
    world_run_until(world, world->timeline.now_ms + ms);
}

struct node *leader_of(struct world *world)
{
    struct node *leader = NULL;
    for (unsigned i = 0; i < world->count; i++) {
        struct node *node = &world->nodes[i];
        if (node->up && node->leading_term != 0 &&
            (leader == NULL || node->leading_term > leader->leading_term))
            leader = node;
    }
    return leader;
}

struct node *follower_of(struct world *world, unsigned number)
{
    struct node *leader = leader_of(world);
    for (unsigned i = 0; i < world->count; i++)
        if (&world->nodes[i] != leader && number-- == 0)
            return &world->nodes[i];
    abort(); /* A script has three nodes. */
}

static void cut(struct world *world, const struct node *from, const struct node *to, bool is_cut)
{
    world->network.cut[from->number][to->number] = is_cut;
    trace(world, TRACE_CUT, from->id, to->id, is_cut, 0);
}

void cut_both(struct world *world, const struct node *a, const struct node *b, bool is_cut)
{
    cut(world, a, b, is_cut);
    cut(world, b, a, is_cut);
}

/* Delivers a message that was delayed for long. */
static void arrive(struct node *from, struct node *to, struct raft_message *message)
{
    const struct frame_stamp stamp = {.time_ms = 1};
    node_receive(to, from->disk.raft_id, message, &stamp, NULL);
    node_turn(to);
}

/* Runs without faults until all follow one leader. */
static void open_calm(struct world *world, const struct sim_options *options,
                      struct sim_result *ret)
{
    *ret = (struct sim_result){.hash = 1};
    world_open(world, options, ret);
    clients_start(world);
    run_for(world, CALM_MS);
    while (!world_is_red(world) && leader_of(world) == NULL)
        run_for(world, 100);
}

void close_calm(struct world *world)
{
    if (!world_is_red(world) && !world->is_lost) {
        world_heal(world);
        world_settle(world);
    }
    if (!world_is_red(world) && !world->is_lost)
        oracle_end(world);
    world_close(world);
    free(world);
}

/* Runs one script, which gets a calm world. */
static void run_script(const struct sim_options *options, struct sim_result *ret,
                       void (*act)(struct world *world), unsigned nodes, bool members_change)
{
    struct world *world = memory_new(sizeof *world);
    struct sim_options own = *options;
    own.nodes = nodes;
    own.members_change = members_change;
    open_calm(world, &own, ret);
    if (!world_is_red(world))
        act(world);
    close_calm(world);
}

/* ---- The lease ---- */

/* A voter that the lease rests on restarts, and is asked for its vote before it hears from its
 * leader. */
static void act_promise(struct world *world)
{
    world->clients.still = true; /* Lets the rival catch up. */
    run_for(world, 3000);
    struct node *leader = leader_of(world);
    struct node *voter = follower_of(world, 0);
    struct node *rival = follower_of(world, 1);
    cut(world, leader, rival, true);
    cut(world, rival, leader, true);
    for (unsigned i = 0; i < 10 && !world_is_red(world); i++) {
        while (!world_is_red(world) &&
               node_due_ms(rival, replica_deadline_ms(rival->replica)) > world->timeline.now_ms + 2)
            run_for(world, 1);
        cut(world, leader, voter, true);
        node_crash(voter);
        run_for(world, 1);
        node_boot(voter);
        run_for(world, 60);
        cut(world, leader, voter, false);
        run_for(world, 300);
    }
    world->clients.still = false;
}

/* ---- Messages that come late ---- */

static struct raft_message append_of(const struct node *to, uint64_t term)
{
    const struct replica *replica = to->replica;
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES};
    message.append_entries.term = term;
    message.append_entries.prev_log_index = replica->commit_index;
    message.append_entries.prev_log_term = replica_term_of(replica, replica->commit_index);
    message.append_entries.leader_commit = replica->commit_index;
    return message;
}

/* B1: a message of a leader's earlier term. The core answers with whatever is in its memory, such
 * as another member's progress. */
static void act_old_term(struct world *world)
{
    struct node *leader = leader_of(world);
    struct node *follower = follower_of(world, 0);
    cut(world, leader, follower, true);
    for (unsigned i = 0; i < 40 && !world_is_red(world); i++) {
        run_for(world, dice_between(&world->dice, 1, 12));
        if (leader->leading_term == 0)
            break;
        struct raft_message message = append_of(follower, leader->leading_term - 1);
        message.append_entries.prev_log_index = 0;
        message.append_entries.prev_log_term = 0;
        message.append_entries.leader_commit = 0;
        arrive(leader, follower, &message);
        if (world->oracle.acknowledged_index != 0)
            oracle_violate(world, "node %u answers an old term as if it were at %lu", follower->id,
                           (unsigned long)world->oracle.acknowledged_index);
    }
}

static void reject(struct node *from, struct node *leader, uint64_t index)
{
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES_RESULT};
    message.append_entries_result.version = 2;
    message.append_entries_result.term = leader->leading_term;
    message.append_entries_result.rejected = index;
    message.append_entries_result.last_log_index = 1;
    arrive(from, leader, &message);
}

/* B12: rejections from before the follower caught up. */
static void act_old_rejection(struct world *world)
{
    for (unsigned i = 0; i < 20 && !world_is_red(world); i++) {
        run_for(world, 200);
        struct node *leader = leader_of(world);
        struct node *follower = follower_of(world, i % 2);
        raft_index match = 0;
        if (leader == NULL ||
            raft_match_index(&leader->replica->raft, follower->disk.raft_id, &match) != 0)
            continue;
        reject(follower, leader, match + 1);
        reject(follower, leader, match);
    }
}

/* B15: entries of the leader's own term, which no correct member sends. */
static void act_own_term(struct world *world)
{
    uint64_t before = world->result->totals.elections;
    for (unsigned i = 0; i < 10 && !world_is_red(world); i++) {
        run_for(world, 150);
        struct node *leader = leader_of(world);
        if (leader == NULL)
            break;
        struct raft_message message = append_of(leader, leader->leading_term);
        arrive(follower_of(world, i % 2), leader, &message);
    }
    if (world->result->totals.elections != before)
        oracle_violate(world, "a leader steps down for its own term");
}

/* B16: a new leader first hears of a follower's old commit index, and then has to probe again. */
static void act_low_match(struct world *world)
{
    struct node *leader = leader_of(world);
    struct node *follower = follower_of(world, 0);
    cut_both(world, follower, leader, true);
    cut_both(world, follower, follower_of(world, 1), true);
    node_crash(leader);
    run_for(world, 1);
    node_boot(leader);
    while (!world_is_red(world) && (leader = leader_of(world)) == NULL)
        run_for(world, 10);
    if (world_is_red(world))
        return;
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES_RESULT,
        .append_entries_result = {.version = 2, .term = leader->leading_term, .last_log_index = 1}};
    arrive(follower, leader, &message);
    reject(follower, leader, 2);
}

/* ---- Entries read from disk ---- */

static void let_pass(struct world *world, const struct node *a, const struct node *b,
                     enum pass pass)
{
    world->network.pass[a->number][b->number] = pass;
    world->network.pass[b->number][a->number] = pass;
}

static bool leads(const struct node *node)
{
    return node->replica != NULL && replica_status(node->replica).state == RAFT_LEADER;
}

/* A leader reads its uncommitted entries from disk for a lagging member. Another leader replaces
 * them; then the first one leads again. */
static void act_stale_read(struct world *world)
{
    struct node *first = leader_of(world);
    struct node *second = follower_of(world, 0);
    struct node *behind = follower_of(world, 1);
    const struct sender *sender = &first->senders[behind->number];
    world->network.silent = true;
    node_crash(behind);
    uint64_t from = first->disk.durable.last;
    while (!world_is_red(world) && first->disk.durable.last < from + 60)
        run_for(world, 1);
    cut_both(world, first, second, true);
    while (!world_is_red(world) && leads(first))
        run_for(world, 1);
    cut_both(world, second, behind, true);
    let_pass(world, first, behind, PASS_VOTES);
    node_boot(behind);
    while (!world_is_red(world) && !leads(first))
        run_for(world, 1);
    let_pass(world, first, behind, PASS_ALL);
    while (!world_is_red(world) && (sender->fetched == NULL || sender->sends_count > 0))
        run_for(world, 1);
    cut_both(world, first, behind, true);
    cut_both(world, second, behind, false);
    let_pass(world, second, behind, PASS_NO_ENTRIES);
    while (!world_is_red(world) && !leads(second))
        run_for(world, 1);
    cut_both(world, first, second, false);
    run_for(world, 1500);
    node_crash(second);
    cut_both(world, first, behind, false);
    run_for(world, 3000);
}

/* Sends all that the follower lacks in one message. */
static void send_rest(struct node *leader, struct node *follower)
{
    enum { MOST = 64 };
    struct entry entries[MOST];
    const struct entry_array *log = &leader->disk.durable;
    uint64_t last = replica_status(follower->replica).last_index;
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES};
    struct raft_append_entries *append = &message.append_entries;
    const struct frame_stamp stamp = {.time_ms = 1};
    append->term = leader->leading_term;
    append->prev_log_index = last;
    append->prev_log_term = replica_term_of(leader->replica, last);
    for (uint64_t i = last + 1; i <= log->last && append->n_entries < MOST; i++) {
        entry_ref(&log->items[i]);
        entries[append->n_entries++] = log->items[i];
    }
    node_receive(follower, leader->disk.raft_id, &message, &stamp, entries);
    node_turn(follower);
}

/* B3: a follower gets a CHANGE between other entries. When it leads later, it must be able to
 * submit one itself. */
static void act_late_change(struct world *world)
{
    for (unsigned i = 0; i < 10 && !world_is_red(world); i++) {
        struct node *leader = leader_of(world);
        struct node *follower = follower_of(world, i % 2);
        cut(world, leader, follower, true);
        run_for(world, 60);
        faults_restate_members(world);
        run_for(world, 60);
        if (leader->leading_term != 0)
            send_rest(leader, follower);
        cut(world, leader, follower, false);
        run_for(world, 500);
        node_crash(leader);
        while (!world_is_red(world) && leader_of(world) == NULL)
            run_for(world, 10);
        run_for(world, 500);
        uint64_t before = world->result->totals.memberships;
        faults_restate_members(world);
        if (world->result->totals.memberships == before && leader_of(world) != NULL)
            oracle_violate(world, "node %u cannot change the members", leader_of(world)->id);
        node_boot(leader);
        run_for(world, 500);
    }
}

/* ---- Elections ---- */

/* B7: two members are left. One has the longer log; the other has voted, two terms later, for a
 * member that is gone. */
static void act_lost_vote(struct world *world)
{
    struct node *leader = leader_of(world);
    struct node *third = follower_of(world, 0);
    struct node *behind = follower_of(world, 1);
    cut_both(world, leader, behind, true);
    cut_both(world, third, behind, true);
    run_for(world, 600);
    world->clients.still = true;
    run_for(world, 400);
    cut_both(world, leader, third, true);
    cut_both(world, third, behind, false);
    for (unsigned round = 0; round < 2; round++) {
        uint64_t term = behind->disk.term;
        if (!third->up)
            node_boot(third);
        while (!world_is_red(world) &&
               (behind->disk.vote != third->disk.raft_id || behind->disk.term == term))
            run_for(world, 1);
        node_crash(third);
    }
    third->gone = true;
    cut_both(world, leader, behind, false);
    world->clients.still = false;
}

/* A follower's disk is nearly full, and its log has just begun. It is needed when the leader
 * dies. */
static void act_short_disk(struct world *world)
{
    enum { ENTRIES = 500 }; /* They fill several segments. */
    struct node *leader = leader_of(world);
    struct node *follower = follower_of(world, 0);
    world->short_logs = true;
    follower->disk.journal.space = SPACE_SHORT;
    uint64_t until = leader->disk.durable.last + ENTRIES;
    while (!world_is_red(world) && leader->disk.durable.last < until)
        run_for(world, 10);
    node_crash(leader);
    run_for(world, 5000);
    if (leader_of(world) == NULL)
        oracle_violate(world, "two of three voters find no leader");
}

/* ---- Membership changes ---- */

/* Two of three have lost their data, and are back before the third. They must not bootstrap without
 * it. */
static void act_emptied(struct world *world)
{
    struct node *full = follower_of(world, 0);
    world->clients.still = true;
    node_crash(full);
    for (unsigned i = 0; i < world->count; i++)
        if (&world->nodes[i] != full)
            members_empty(&world->nodes[i]);
    run_for(world, 4000);
    if (!world_is_red(world))
        node_boot(full);
    run_for(world, 4000);
    world->is_lost = true;
}

static void await_level(struct world *world)
{
    const struct node *leader = leader_of(world);
    while (!world_is_red(world) && catalog_identity(leader->catalog)->level < FEATURE_LEVEL_KNOWN)
        run_for(world, 50);
}

/* The leader promotes the third node, and dies before that one learns of it. The second needs its
 * vote. */
static void act_unaware(struct world *world)
{
    struct node *leader = leader_of(world);
    struct node *second = follower_of(world, 0);
    struct node *third = follower_of(world, 1);
    await_level(world);
    members_empty(third);
    while (!world_is_red(world) &&
           (third->replica == NULL || replica_members(leader->replica) < 3 ||
            !replica_member(leader->replica, 2).voter))
        run_for(world, 1);
    cut(world, leader, third, true);
    node_crash(third); /* Makes sure that messages in flight do not arrive. */
    node_boot(third);
    uint64_t change = replica_configuration(leader->replica);
    while (!world_is_red(world) && second->disk.durable.last < change)
        run_for(world, 1);
    node_crash(leader);
    run_for(world, 6000);
    if (leader_of(world) == NULL)
        oracle_violate(world, "two of three voters find no leader");
}

static void pause_node(struct node *node, uint64_t ms)
{
    node->paused_until_ms = node->world->timeline.now_ms + ms;
}

static bool votes(const struct node *leader, const struct node *node)
{
    for (unsigned i = 0; i < replica_members(leader->replica); i++) {
        struct replica_member member = replica_member(leader->replica, i);
        if (member.id == node->disk.raft_id)
            return member.voter;
    }
    return false;
}

/* A leader is paused while a fourth member joins, and the next leader dies. The fourth asks why
 * nobody leads, and first reaches the old leader as it wakes up. */
static void act_stale_verdict(struct world *world)
{
    enum { STANDSTILL_MS = 15000 };
    struct node *old = leader_of(world);
    struct node *others[] = {follower_of(world, 0), follower_of(world, 1)};
    await_level(world);
    uint64_t wakes_ms = world->timeline.now_ms + STANDSTILL_MS;
    if (world->options.seed % 2 == 0)
        node_suspend(old, STANDSTILL_MS);
    else
        pause_node(old, STANDSTILL_MS);
    for (unsigned i = 0; i < 2; i++)
        cut_both(world, old, others[i], true);
    while (!world_is_red(world) && leader_of(world) == old)
        run_for(world, 50);
    struct node *fourth = members_add(world);
    cut_both(world, old, fourth, true);
    struct node *next = leader_of(world);
    while (!world_is_red(world) && !votes(next, fourth))
        run_for(world, 50);
    run_for(world, 100);
    node_crash(next);
    if (world->timeline.now_ms >= wakes_ms)
        oracle_violate(world, "the fourth member has joined too late");
    world_run_until(world, wakes_ms);
    cut(world, fourth, old, false);
    node_ask(fourth, old, 0);
    run_for(world, 1000);
    for (unsigned i = 0; i < 2; i++)
        cut_both(world, old, others[i], false);
    cut_both(world, old, fourth, false);
}

/* A machine asks to join while the leader is paused, and is then switched off for good. */
static void act_absent_visitor(struct world *world)
{
    await_level(world);
    struct node *leader = leader_of(world);
    pause_node(leader, 100);
    struct node *requester = members_add(world);
    node_ask(requester, leader, 1);
    run_for(world, 5);
    node_crash(requester);
    requester->away = true;
    run_for(world, 3000);
}

/* A member needs a snapshot, which takes long. Meanwhile the operator removes another one. */
static void act_lagging_voter(struct world *world)
{
    await_level(world);
    struct node *leader = leader_of(world);
    struct node *behind = follower_of(world, 0);
    struct node *other = follower_of(world, 1);
    struct error error = {0};
    world->short_logs = true;
    world->network.no_copies = true;
    node_crash(behind);
    while (!world_is_red(world) && leader->disk.durable.base <= behind->disk.durable.last)
        run_for(world, 50);
    node_boot(behind);
    run_for(world, 500);
    world->leaving = other->id;
    for (unsigned i = 0; i < 10 && !world_is_red(world); i++) {
        (void)replica_remove(leader->replica, node_clock_ms(leader), 0, other->id, &error);
        node_turn(leader);
        run_for(world, 100);
    }
    uint64_t before = replica_status(leader->replica).commit_index;
    run_for(world, 1000);
    if (leader->replica == NULL || replica_status(leader->replica).commit_index == before)
        oracle_violate(world, "nothing is committed before a snapshot is done");
    world->network.no_copies = false;
    world->leaving = 0;
}

/* One member lags, and another one is lost. The third cannot read the last entry that its store
 * has, or the one before. */
static void act_last_unreadable(struct world *world)
{
    await_level(world);
    struct node *left = leader_of(world);
    struct node *behind = follower_of(world, 0);
    struct node *lost = follower_of(world, 1);
    world->short_logs = false;
    node_crash(behind);
    run_for(world, 1000);
    node_crash(lost);
    lost->gone = true;
    run_for(world, 1000);
    node_crash(left);
    uint64_t index = left->stored_index - world->options.seed % 2;
    (void)damage_log_between(left, index, index);
}

/* Of five members two are lost, and one needs a snapshot. The leader is damaged, so it sends none,
 * and it may be elected again. */
static void act_damaged_leader(struct world *world)
{
    await_level(world);
    struct node *damaged = leader_of(world);
    struct node *behind = follower_of(world, 0);
    struct node *lost[] = {follower_of(world, 1), follower_of(world, 2)};
    world->short_logs = true;
    node_crash(behind);
    run_for(world, 3000);
    for (unsigned i = 0; i < 2; i++) {
        node_crash(lost[i]);
        lost[i]->gone = true;
    }
    node_crash(damaged);
    damaged->damage = DAMAGE_RARE;
    node_boot(damaged);
    damaged->asks_to_leave = true;
}

/* The log is kept for a member that is down for long. Then the others restart. */
static void act_long_log(struct world *world)
{
    enum { SEGMENTS = 7 };
    struct node *absent = follower_of(world, 0);
    struct node *other = follower_of(world, 1);
    await_level(world);
    world->short_logs = false;
    world->entries_max = 50;
    node_crash(absent);
    while (!world_is_red(world) &&
           log_positions(other->disk.journal.log)->segments_count < SEGMENTS)
        run_for(world, 50);
    for (unsigned i = 0; i < world->count; i++) {
        node_crash(&world->nodes[i]);
        node_boot(&world->nodes[i]);
    }
}

/* A member is thought to be too far behind, and gets a snapshot that is older than its log. */
static void act_old_copy(struct world *world)
{
    for (unsigned i = 0; i < 10 && !world_is_red(world); i++) {
        struct node *leader = leader_of(world);
        struct node *follower = follower_of(world, i % 2);
        if (leader != NULL) {
            leader->senders[follower->number].too_far = true;
            follower->joining.behind = true;
        }
        run_for(world, 500);
    }
}

/* ---- Receivers ---- */

static void restart_all(struct world *world)
{
    for (unsigned i = 0; i < world->count; i++) {
        node_crash(&world->nodes[i]);
        node_boot(&world->nodes[i]);
    }
}

static void set_receivers(struct world *world, enum receiver_mode mode)
{
    for (unsigned id = 1; id <= PUBLISHERS_MAX; id++)
        world->receivers.modes[id] = mode;
}

/* Returns the publisher's requests so far, or UINT64_MAX if it is paused or no retry waits. */
static uint64_t requests_of_waiting(const struct world *world, uint32_t id)
{
    const struct ledger *ledger = world->ledger;
    uint64_t sent = 0;
    bool waits = false;
    for (uint64_t p = 1; p <= ledger->position; p++) {
        sent += ledger->tracks[id][p].sent;
        waits |= ledger_has(ledger, id, p) && ledger_delivery(ledger, id, p).state == MODEL_WAITING;
    }
    return waits && !ledger->publishers[id].paused ? sent : UINT64_MAX;
}

/* The lines return when the next probes are minutes away. */
static void act_long_outage(struct world *world)
{
    uint64_t before[PUBLISHERS_MAX + 1];
    uint64_t stopped[PUBLISHERS_MAX + 1];
    long_backoffs = true;
    set_receivers(world, RECEIVER_AWAY);
    restart_all(world);
    run_for(world, 5000);
    world->quiet = true; /* Clients stop. */
    run_for(world, 140 * 1000);
    uint32_t count = world->ledger->publisher_count;
    for (uint32_t id = 1; id <= count; id++) {
        before[id] = requests_of_waiting(world, id);
        stopped[id] = world->ledger->publishers[id].stopped_index;
    }
    set_receivers(world, RECEIVER_QUICK);
    run_for(world, 30 * 1000);
    for (uint32_t id = 1; id <= count; id++)
        if (before[id] != UINT64_MAX && requests_of_waiting(world, id) == before[id] &&
            stopped[id] == world->ledger->publishers[id].stopped_index)
            oracle_violate(world, "publisher %u sends nothing 30 s after its line is back", id);
    long_backoffs = false;
    restart_all(world);
}

/* Each with its number of nodes, and whether members change. */
#define SCRIPTS(X)                                                                                 \
    X(long_outage, 3, false)                                                                       \
    X(dead_leader, 3 + options->seed % 3, false)                                                   \
    X(closed_leader, 3 + options->seed % 3, false)                                                 \
    X(silent_leader, 3 + options->seed % 3, false)                                                 \
    X(blocked_leader, 3 + options->seed % 3, false)                                                \
    X(needed_leader, 3, false)                                                                     \
    X(slow_votes, 3 + options->seed % 3, false)                                                    \
    X(lonely_candidate, 3, false)                                                                  \
    X(promise, 3, false)                                                                           \
    X(old_term, 3, false)                                                                          \
    X(low_match, 3, false)                                                                         \
    X(old_rejection, 3, false)                                                                     \
    X(own_term, 3, false)                                                                          \
    X(late_change, 3, false)                                                                       \
    X(stale_read, 3, false)                                                                        \
    X(short_disk, 3, true)                                                                         \
    X(lost_vote, 3, false)                                                                         \
    X(emptied, 3, true)                                                                            \
    X(unaware, 3, true)                                                                            \
    X(stale_verdict, 3, true)                                                                      \
    X(lagging_voter, 3, true)                                                                      \
    X(absent_visitor, 3, true)                                                                     \
    X(long_log, 3, true)                                                                           \
    X(last_unreadable, 3, true)                                                                    \
    X(damaged_leader, 5, true)                                                                     \
    X(old_copy, 3, true)

#define X(name, nodes, members_change)                                                             \
    static void run_##name(const struct sim_options *options, struct sim_result *ret)              \
    {                                                                                              \
        run_script(options, ret, act_##name, (unsigned)(nodes), members_change);                   \
    }
SCRIPTS(X)
#undef X

static void compress_run(const struct sim_options *options, struct sim_result *ret)
{
    struct sim_options compressing = *options;
    compressing.compresses = true;
    sim_run(&compressing, ret);
}

/* The seeds of the script take turns between single requests, pullers and a link. */
static void collapse_run(const struct sim_options *options, struct sim_result *ret)
{
    static sim_script *const runs[] = {sim_run, pullers_run, link_run};
    struct sim_options collapsing = *options;
    collapsing.collapses = true;
    runs[options->seed / 8 % (sizeof runs / sizeof *runs)](&collapsing, ret);
}

static void collapse_batch_run(const struct sim_options *options, struct sim_result *ret)
{
    struct sim_options collapsing = *options;
    collapsing.collapses = true;
    batches_run(&collapsing, ret);
}

const struct sim_script_row sim_scripts[] = {
#define X(name, nodes, members_change) {#name, run_##name, 10},
    SCRIPTS(X)
#undef X
#define X(name) {#name, scene_##name, 4},
        SCENES(X)
#undef X
            {"link", link_run, 20},
    {"link_copies", link_copies_run, 20},
    {"link_both_ways", link_both_ways_run, 20},
    {"pull", pullers_run, 20},
    {"batch", batches_run, 20},
    {"compress", compress_run, 12},
    {"collapse", collapse_run, 24},
    {"collapse_batch", collapse_batch_run, 8},
    {"secrets", secrets_run, 20},
    {NULL, NULL, 0},
};

sim_script *sim_script_named(const char *name)
{
    const struct sim_script_row *row = sim_scripts;
    while (row->name != NULL && strcmp(row->name, name) != 0)
        row++;
    return row->run;
}
