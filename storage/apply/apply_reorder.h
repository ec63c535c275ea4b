/* apply_reorder.h - revises a publisher's waiting messages after a change of its options.
 *
 * - With a new order, retries and open messages take their places in it. Those that a strict order has
 *   placed get their keys when it becomes an order by key.
 * - With collapse_seconds, a new filter may exclude a waiting message that has superseded others.
 *   The latest of those that the filter admits then waits again, unless later ones have expired.
 *
 * Millions may wait, so the change only sets `reorder_from` in struct progress. The publisher opens
 * nothing until steps have passed them all.
 *
 * Below FEATURE_LEVEL_REORDER, nothing happens.
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the store's. */
#ifndef POSTOFFICE_STORAGE_APPLY_REORDER_H
#define POSTOFFICE_STORAGE_APPLY_REORDER_H

#include "storage/apply/apply.h"

enum { REORDER_CHANGES_MAX = 256 }; /* A step ends when it has changed so many deliveries. */

/* Starts the revision if the change needs one, and ends it if the order is removed. */
void reorder_begin(struct store *store, struct publisher_state *publisher,
                   const struct publisher_options *old, const struct publisher_options *new);
int reorder_step(struct store *store, struct publisher_state *publisher, struct error *error);

#endif
