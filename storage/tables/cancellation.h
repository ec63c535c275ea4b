/* cancellation.h - whether a cancelled message is withheld from a publisher.
 *
 * Cancelling marks the message itself, and discards it at the publishers that exist at that moment.
 * A publisher that is created later gets no rows for cancelled messages, because there may be
 * millions. Instead, it discards each one when a grant reaches it. If a user retries the message
 * before that, the cancellation is *lifted* for this publisher. That is recorded by a key in `exs`
 * with the state PENDING, which is kept as long as the message.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_CANCELLATION_H
#define POSTOFFICE_STORAGE_CANCELLATION_H

#include "storage/db/record.h"

/* Sets *ret_holds unless the cancellation of the message at this position was lifted for the
 * publisher. */
int cancellation_holds(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                       bool *ret_holds, struct error *error);
int cancellation_lift(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                      struct error *error);
/* Removes what cancellation_lift() may have written. */
int cancellation_forget(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                        struct error *error);

#endif
