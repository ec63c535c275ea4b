/* How soon a leader is replaced, for each way in which it can fail. The oracles check meanwhile that
 * nobody is elected within its lease. */
#include "scripts.h"

#include "raft/core/replica_core.h"

enum {
    TENTH_MS = ELECTION_MS / 10,
    VOTING_MS = 50, /* Three round trips, their writes, and the drift of clocks. */
};

/* Returns the leader, at a random moment of its work. */
static struct node *busy_leader(struct world *world)
{
    run_for(world, dice_below(&world->dice, 500));
    return leader_of(world);
}

static void expect_successor(struct world *world, const struct node *old, uint64_t within_ms)
{
    for (uint64_t ms = 0; ms <= within_ms && !world_is_red(world); ms++) {
        if (leader_of(world) != NULL && leader_of(world) != old)
            return;
        run_for(world, 1);
    }
    oracle_violate(world, "node %u has no successor after %lu ms", old->id,
                   (unsigned long)within_ms);
}

/* Expects one in the first turn of a voter with the longest log. */
static void expect_in_turn(struct world *world, const struct node *old, unsigned first_tenths)
{
    enum { IN_FLIGHT_MS = 5 };
    uint64_t longest = 0;
    unsigned turn = 0;
    run_for(world, IN_FLIGHT_MS);
    for (unsigned i = 0; i + 1 < world->count; i++) {
        const struct node *node = &world->nodes[(old->number + 1 + i) % world->count];
        uint64_t last = replica_status(node->replica).last_index;
        if (last > longest) {
            longest = last;
            turn = i;
        }
    }
    expect_successor(world, old,
                     first_tenths * TENTH_MS + turn * ELECTION_MS / world->count + VOTING_MS);
}

static void isolate(struct world *world, const struct node *node, bool closes)
{
    for (unsigned i = 0; i < world->count; i++) {
        cut_both(world, node, &world->nodes[i], true);
        world->network.closed[i][node->number] = closes;
        world->network.closed[node->number][i] = closes;
    }
    network_announce_close(world);
}

void act_dead_leader(struct world *world)
{
    struct node *leader = busy_leader(world);
    node_crash(leader);
    expect_in_turn(world, leader, 11);
}

/* A firewall resets the leader's connections. It lives, and delivers until its lease ends. */
void act_closed_leader(struct world *world)
{
    struct node *leader = busy_leader(world);
    isolate(world, leader, true);
    expect_in_turn(world, leader, 11);
}

/* The followers wait out pauses of up to 1.4 timeouts. Then the leader is cut off. */
void act_silent_leader(struct world *world)
{
    struct node *leader = leader_of(world);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t term = leader->leading_term;
        uint64_t pause_ms = dice_between(&world->dice, 10 * TENTH_MS, 14 * TENTH_MS);
        leader->paused_until_ms = world->timeline.now_ms + pause_ms;
        run_for(world, pause_ms - 1);
        for (unsigned n = 0; n < world->count; n++) {
            struct replica_status status = replica_status(world->nodes[n].replica);
            if (status.term != term || status.state == RAFT_CANDIDATE)
                oracle_violate(world, "a pause of %lu ms starts an election",
                               (unsigned long)pause_ms);
        }
        /* The core steps down if its timer fires before it has read any answer. */
        run_for(world, 5 * ELECTION_MS);
        leader = leader_of(world);
        if (leader == NULL) {
            oracle_violate(world, "nobody leads after a pause");
            return;
        }
    }
    isolate(world, leader, false);
    expect_in_turn(world, leader, 17);
}

/* One path after the other drops entries. The leader stays exactly while they reach a majority. */
void act_blocked_leader(struct world *world)
{
    struct node *leader = busy_leader(world);
    uint64_t term = leader->leading_term;
    for (unsigned blocked = 0; world->count - blocked > world->count / 2; blocked++) {
        run_for(world, 3 * ELECTION_MS);
        if (leader->leading_term != term) {
            oracle_violate(world, "a leader steps down for %u blocked paths", blocked);
            return;
        }
        world->network.pass[leader->number][follower_of(world, blocked)->number] = PASS_NO_ENTRIES;
    }
    expect_successor(world, leader, 3 * ELECTION_MS);
}

/* One follower is down, and entries do not reach the other. Nobody else could be elected. */
void act_needed_leader(struct world *world)
{
    struct node *leader = busy_leader(world);
    struct node *blocked = follower_of(world, 0);
    uint64_t resigned = world->result->totals.resigned;
    node_crash(follower_of(world, 1));
    world->network.pass[leader->number][blocked->number] = PASS_NO_ENTRIES;
    run_for(world, 3 * ELECTION_MS);
    if (world->result->totals.resigned != resigned)
        oracle_violate(world, "a leader resigns although the others are no majority");
}

/* Writing a vote takes up to three election timeouts, and the disks differ. Votes then split
 * by chance, so the bound allows for a dozen rounds. */
void act_slow_votes(struct world *world)
{
    struct node *leader = busy_leader(world);
    for (unsigned i = 0; i < world->count; i++)
        world->nodes[i].disk.extra_ms = dice_between(&world->dice, 5 * TENTH_MS, 30 * TENTH_MS);
    node_crash(leader);
    expect_successor(world, leader, 150 * ELECTION_MS);
}

/* A candidate is cut off after its pre-vote. However long that lasts, it asks again within two
 * timeouts. */
void act_lonely_candidate(struct world *world)
{
    struct node *candidate = NULL;
    node_crash(busy_leader(world));
    while (!world_is_red(world) && candidate == NULL) {
        run_for(world, 1);
        for (unsigned i = 0; i < world->count; i++)
            if (world->nodes[i].up && guard_round_ms(&world->nodes[i].replica->raft) > 0)
                candidate = &world->nodes[i];
    }
    if (candidate == NULL)
        return;
    isolate(world, candidate, true);
    for (unsigned i = 0; i < 20; i++) {
        run_for(world, ELECTION_MS);
        if (replica_deadline_ms(candidate->replica) > node_clock_ms(candidate) + 2 * ELECTION_MS)
            oracle_violate(world, "node %u prolongs its rounds without a majority", candidate->id);
    }
}
