/* cancellation.h - whether a cancelled message is withheld from a publisher.
 *
 * Cancelling marks the message itself, and discards it at the publishers of that moment. A later
 * publisher has no row for it, because there may be millions: the grant that passes the message
 * discards it. A retry before that grant *lifts* the cancellation for one publisher, by a key in `exs`
 * with the state PENDING, which stays as long as the message.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_CANCELLATION_H
#define POSTOFFICE_STORAGE_CANCELLATION_H

#include "storage/db/record.h"

/* Finds out whether the cancellation of the message at this position was not lifted. */
int cancellation_holds(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                       bool *ret_holds, struct error *error);
int cancellation_lift(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                      struct error *error);
/* Removes what cancellation_lift() may have written. */
int cancellation_forget(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                        struct error *error);

#endif
