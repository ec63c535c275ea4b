/* former.h - reads a topic's row in `former` (storage/model/former_publishers.h).
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_TABLES_FORMER_H
#define POSTOFFICE_STORAGE_TABLES_FORMER_H

#include "storage/db/record.h"
#include "storage/model/former_publishers.h"

/* Reads the topic's list of former publishers, which borrows from the store. The list is empty if
 * there is no row, or if the row is lost to damage. */
int former_get(struct transaction *transaction, uint32_t topic_id, struct slice *ret_list,
               struct error *error);

/* Sets *ret_end to the topic's next position when a publisher was deleted, and *ret_later to the
 * number of stored messages from there on. *ret_end is 0 if the publisher is not known to be
 * deleted. */
int former_find_end(struct transaction *transaction, uint32_t topic_id,
                    const struct topic_row *topic, uint32_t publisher_id, uint64_t *ret_end,
                    uint64_t *ret_later, struct error *error);

#endif
