/* apply_turn.h - lets the waiting deliveries of an ordering key take turns during a replay.
 *
 * Only the first of them has a due time. The others have DUE_BEHIND, so that a read of due retries
 * never passes over them. When the first one stops waiting, the next becomes due.
 *
 * Before each delivery with DUE_BEHIND, one of the same key waits with a due time. That is all that
 * must hold here. A delivery that is due too early does no harm, because the read checks the order
 * itself (sequence.h). So every search has a limit.
 *
 * The key 0 is that of ORDERING_STRICT. Below FEATURE_LEVEL_ORDERED_REPLAY, nothing happens.
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the store's. */
#ifndef POSTOFFICE_STORAGE_APPLY_TURN_H
#define POSTOFFICE_STORAGE_APPLY_TURN_H

#include "storage/apply/apply.h"

/* Finds out whether a delivery that begins to wait is sure to come after another one. */
int turn_is_behind(struct store *store, const struct publisher_state *publisher, uint64_t position,
                   uint64_t key, bool *ret_behind, struct error *error);
/* Takes the due time from a stored delivery that has begun to wait, or from the one that it
 * precedes. `first` is the first other one that waits with its key; 0: unknown. */
int turn_take(struct store *store, struct publisher_state *publisher, uint64_t position,
              const struct delivery_row *row, uint64_t first, struct error *error);
/* Makes the key's next delivery due, after one with a due time has stopped waiting. *first is the
 * first one that is known to wait, or 0. If the next one is earlier, it becomes *first. */
int turn_pass(struct store *store, const struct publisher_state *publisher, uint64_t key,
              uint64_t *first, struct error *error);

#endif
