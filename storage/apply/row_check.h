/* row_check.h - decodes a record of any database, for code that verifies a whole store or a backup.
 * A checksum is not enough: it shows only that a record is as it was written.
 * Errors: ERR_CORRUPT and ERR_VERSION name the record. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_ROW_CHECK_H
#define POSTOFFICE_STORAGE_ROW_CHECK_H

#include "storage/db/record.h"

/* Decodes as much of the record as is possible without reading other records. */
int row_check_alone(enum database database, struct slice key, struct slice content,
                    struct error *error);

/* Decodes the record under the cursor. For a run it also reads all messages, and for a topic's log
 * or schedule it checks that the listed messages exist. Adds the approximate size of these further
 * reads to *bytes. */
int row_check(const struct cursor *cursor, uint64_t *bytes, struct error *error);

/* Adds one to *faults if the record fails row_check(). The caller must visit all databases in
 * order. A run that is cut into chunks is first counted as a fault, and is subtracted again if it
 * can be decoded when its chunks are visited. That way the chunks are read from the disk only
 * once. */
void row_count_faults(const struct cursor *cursor, uint64_t *faults);

#endif
