/* row_check.h - decodes a record of any database, for those that verify a whole store or a backup.
 * A checksum only shows that a record is as it was written.
 * Errors: ERR_CORRUPT and ERR_VERSION name the record. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_ROW_CHECK_H
#define POSTOFFICE_STORAGE_ROW_CHECK_H

#include "storage/db/record.h"

/* Decodes all that the record holds by itself. */
int row_check_alone(enum database database, struct slice key, struct slice content,
                    struct error *error);

/* Decodes the record under the cursor. Also reads all messages of a run, and looks for those that a
 * topic lists. Adds about what that has read to *bytes. */
int row_check(const struct cursor *cursor, uint64_t *bytes, struct error *error);

/* Counts the records that fail row_check(), for a caller that visits all databases in order. A run
 * that is cut into chunks counts as failed until its chunks are visited, and is decoded only then,
 * so that they are read from the disk once. */
void row_count_faults(const struct cursor *cursor, uint64_t *faults);

#endif
