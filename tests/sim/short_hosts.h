/* short_hosts.h - the target of every second publisher is found in a search domain, as each of its
 * successes reports. The log must learn that, and every later leader must know it. */
#ifndef POSTOFFICE_TESTS_SIM_SHORT_HOSTS_H
#define POSTOFFICE_TESTS_SIM_SHORT_HOSTS_H

#include "src/delivery/common/target.h"
#include "storage/model/command.h"

struct node;
struct world;

/* Returns the `short_host` of an attempt's result. */
uint64_t short_hosts_report(uint32_t publisher_id, const struct attempt *attempt);
void short_hosts_check_proposal(struct node *node, const struct command *command);
/* Records the outcomes of the entry `index`. */
void short_hosts_record(struct world *world, const struct command_outcomes *outcomes,
                        uint64_t index);
void short_hosts_check_request(struct node *node, const struct delivery_send *send);

#endif
