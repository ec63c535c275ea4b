/* pullers.h - workers that fetch the requests of pull:// targets from the real queue
 * (src/delivery/pull/pull_queue.h), in the script `pull`. Two share each token. They sleep for seconds,
 * also with a poll open, and lose answers. receivers.h decides what becomes of a fetched request. */
#ifndef POSTOFFICE_TESTS_SIM_PULLERS_H
#define POSTOFFICE_TESTS_SIM_PULLERS_H

#include "sim.h"
#include "src/delivery/pull/pull_queue.h"

struct command;
struct node;
struct world;

enum { PULL_TOKENS = 2, PULL_WORKERS = 2 * PULL_TOKENS };

struct pullers {
    uint64_t tickets[PULL_WORKERS]; /* Of the poll that each one waits for. */
};

/* What a process has for them. */
struct node_pull {
    struct pull_queue *queue; /* NULL: it was not needed yet. */
    uint64_t wake_ms;
    uint32_t polls[PULL_TOKENS];   /* Open ones, ... */
    uint32_t fetched[PULL_TOKENS]; /* ... and requests that wait for a result. */
};

/* As sim_run(), with most targets pulled. */
void pullers_run(const struct sim_options *options, struct sim_result *ret);
void pullers_start(struct world *world);
/* Replaces the target of a publisher, if it is to be pulled. */
void pullers_name(const struct world *world, uint32_t publisher_id, uint8_t home, char target[24]);

/* ---- The port of a node's leadership ---- */

struct demand pullers_demand(void *node, uint32_t publisher_id,
                             const struct publisher_options *options, struct slice topic);
void pullers_send(struct node *node, const struct delivery_send *send);
void pullers_recall(void *node, uint32_t publisher_id);
void pullers_cancel(void *node, uint32_t publisher_id);
/* Checks that the command opens no message which nobody has asked for. */
void pullers_proposed(struct node *node, const struct command *command);

/* A result arrives. Returns false if it is stale. */
bool pullers_settle(struct node *node, uint64_t receipt, bool was_reached, bool *goes_back);
/* Call it after each of the node's turns. */
void pullers_turn(struct node *node);
void pullers_crash(struct node *node);

#endif
