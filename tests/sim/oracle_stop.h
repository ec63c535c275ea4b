/* oracle_stop.h - the law of stops: once a discard, a cancel or an erasure has been accepted, no new
 * request begins for a message that it selects, and no other message waits for it.
 *
 * The oracle keeps its own record of the accepted stops, and checks every request against it. A
 * command is accepted when the sender has applied it; for a discard of many messages, that is its start.
 * The oracle also checks that nothing is discarded that no stop selects. Since every run must settle,
 * all other messages then arrive. */
#ifndef POSTOFFICE_TESTS_SIM_ORACLE_STOP_H
#define POSTOFFICE_TESTS_SIM_ORACLE_STOP_H

#include <stdint.h>

struct command;
struct command_result;
struct delivery_send;
struct node;
struct world;

struct stops *stops_new(void); /* Release it with free(). */

/* Records a command of entry `index`. Call it when the ledger and its model have taken the command. */
void oracle_stop_applied(struct world *world, const struct command *command,
                         const struct command_result *result, uint64_t index);
/* Checks one message of a request that begins. */
void oracle_stop_sends(struct node *node, const struct delivery_send *send);

#endif
