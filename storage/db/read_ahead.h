/* read_ahead.h - asks the kernel for the pages that a scan will need.
 *
 * The kernel's own read-ahead is turned off. It would follow the order of the file, where the pages
 * of all databases are mixed. It would also make each lookup read up to megabytes.
 *
 * This module follows the B-tree instead. It notices when a thread reads neighbouring records from
 * the disk. It then requests the next leaves and values in the same direction. The exception is a
 * scan that skips many messages: for such a scan, the module follows the order of the file. The
 * requests are only advice to the kernel, and change no result.
 *
 * Messages that lie more than 128 KiB apart cost a read each. A backup takes one read for each 20
 * to 50 KiB while the store is new, whatever the device's read-ahead. As retention replaces the
 * messages, their pages scatter, and a read can yield as little as 6 KiB.
 * Thread: any; each has its own state. */
#ifndef POSTOFFICE_STORAGE_READ_AHEAD_H
#define POSTOFFICE_STORAGE_READ_AHEAD_H

#include "storage/db/environment.h"

/* Reads ahead if a scan is under way. Call it for each record, before its value is read. */
void read_ahead(const struct transaction *transaction, enum database database, struct slice key,
                struct slice value);

/* Returns whether this thread has lately read from the disk. */
bool read_ahead_is_cold(void);
/* Returns how often this thread has waited for a page that was not requested in advance. The last
 * few waits may not be counted yet. */
uint64_t read_ahead_waits(void);
/* Asks the kernel to start reading the leaf page of this key, so that the reads of several lookups
 * overlap. */
void read_ahead_key(const struct transaction *transaction, enum database database,
                    struct slice key);

#endif
