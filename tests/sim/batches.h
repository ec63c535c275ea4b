/* batches.h - the script `batch`: HTTP publishers have the option `batch`, and now and then lose it.
 *
 * The other oracles check that messages arrive, in order, flagged if repeated, and never once erased.
 * These add what only holds for batches. */
#ifndef POSTOFFICE_TESTS_SIM_BATCHES_H
#define POSTOFFICE_TESTS_SIM_BATCHES_H

#include "sim.h"
#include "src/delivery/common/target.h"
#include "workload.h"

struct world;

void batches_run(const struct sim_options *options, struct sim_result *ret);

/* Sets or removes `batch` in a new or changed publisher. Does nothing in other scripts. */
void batches_draw(struct world *world, struct publisher_spec *publisher_spec);
/* Checks the size and the webhook-id of a request with `batch` that a receiver gets. */
void batches_check_request(struct world *world, const struct delivery_send *sends, uint32_t count);
/* Checks that a message uses an attempt only for a request in which it was alone. */
void batches_check_outcome(struct world *world, uint32_t publisher_id,
                           const struct outcome *outcome);

#endif
