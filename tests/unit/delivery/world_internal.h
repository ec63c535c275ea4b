/* world_internal.h - what the files of the world share. Tests include only world.h. */
#ifndef POSTOFFICE_TESTS_WORLD_INTERNAL_H
#define POSTOFFICE_TESTS_WORLD_INTERNAL_H

#include "world.h"

/* A read or a request in flight. */
struct call {
    LIST_ENTRY(call) link;
    bool is_read;
    struct delivery_read read;
    uint32_t publisher_id;
    uint64_t token;
    uint64_t position;
    bool is_check;
    struct timed_answer timed; /* Of a timed receiver. */
};

/* ---- world_log.c ---- */

void world_connect_log(struct delivery_port *port);
/* Proposes a command. The token is 0 for one of the test's. */
void world_append(struct world *world, struct slice command, uint64_t token);
/* Applies all proposals as one entry, and returns the result of the test's command. */
struct command_result world_apply_all(struct world *world, bool tell);
void world_drop_proposals(struct world *world);

/* ---- world_calls.c ---- */

void world_connect_calls(struct delivery_port *port);
bool world_is_open(struct world *world, uint32_t publisher_id, uint64_t position);
void world_drop_calls(struct world *world);

#endif
