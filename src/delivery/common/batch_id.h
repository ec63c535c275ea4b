/* batch_id.h - the webhook-id of a request with the option `batch`.
 *
 * A retry may carry other messages than the request that failed. A receiver that drops a known
 * webhook-id must not lose them, so the id is a hash of the ids of all messages, in their order.
 * Thread: any. */
#ifndef POSTOFFICE_DELIVERY_BATCH_ID_H
#define POSTOFFICE_DELIVERY_BATCH_ID_H

#include "target.h"

#define BATCH_ID_PREFIX "batch_"
enum { BATCH_ID_SIZE = sizeof BATCH_ID_PREFIX + 32 };

/* Writes the id of the request that carries the message `first_public_id` and then `followers`. */
void batch_id(const char *first_public_id, const struct batch_item *followers, uint32_t count,
              char ret_id[BATCH_ID_SIZE]);

#endif
