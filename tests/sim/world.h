/* world.h - the whole state of one run. */
#ifndef POSTOFFICE_TESTS_SIM_WORLD_H
#define POSTOFFICE_TESTS_SIM_WORLD_H

#include "clients.h"
#include "dice.h"
#include "ledger.h"
#include "network.h"
#include "node.h"
#include "operator_stops.h"
#include "oracle.h"
#include "receivers.h"
#include "sim.h"
#include "timeline.h"

enum {
    ELECTION_MS = 200,
    HEARTBEAT_MS = 40,
    WALL_MS = 1800000000, /* Where the wall clocks start. */
};

struct world {
    struct sim_options options;
    struct sim_result *result;
    struct dice dice;
    struct timeline timeline;
    bool quiet; /* The faults have ended. */
    uint64_t quiet_ms;
    struct network network;
    uint64_t keep_index;      /* All members have the log up to here, as the leaders say. */
    bool short_logs;          /* Logs are not kept long for lagging members. */
    size_t entries_max;       /* A start shortens a longer log; 0: it does not. */
    unsigned initial_members; /* Nodes with a lower number are the initial members. */
    unsigned count;           /* Machines, including removed ones. */
    bool members_change;      /* The membership changes. */
    bool is_lost;             /* Too many have lost their data; the run ends so. */
    uint32_t leaving;         /* The node that the operator is removing; 0: none. */
    unsigned key_edition;     /* The file of keys that the operator is giving to all nodes. */
    struct node nodes[NODES_MAX];
    struct clients clients;
    struct discard_spec discard; /* Of the operator's current action. */
    struct receivers receivers;
    struct pullers pullers;
    struct ledger *ledger;
    struct oracle oracle;
};

void world_open(struct world *world, const struct sim_options *options, struct sim_result *result);
void world_close(struct world *world);
/* Runs until that time, or a violation. */
void world_run_until(struct world *world, uint64_t until_ms);

/* Ends all faults, and restarts the nodes that can return. */
void world_heal(struct world *world);
/* Runs until all messages are delivered and all nodes agree. Reports a violation if that takes too
 * long. */
void world_settle(struct world *world);

/* Returns the machine of a member. */
static inline struct node *world_machine(struct world *world, uint64_t raft_id)
{
    return &world->nodes[(raft_id & 0xffff) - 1];
}

static inline bool world_is_red(const struct world *world)
{
    return world->result->violation[0] != '\0';
}

#endif
