/* scrub.h - reads the whole store in small steps, to find damage in records that nothing else
 * reads. It verifies and decodes each (row_check.h).
 *
 * Each step has its own transaction, so that no old pages stay pinned. Records that are written
 * meanwhile may be skipped.
 * Thread: any, one at a time. */
#ifndef POSTOFFICE_STORAGE_SCRUB_H
#define POSTOFFICE_STORAGE_SCRUB_H

#include "storage/apply/store.h"
#include "storage/db/schema.h"

/* The position of a pass. A zeroed struct is at the beginning. */
struct scrub {
    int database;
    struct key from; /* The next record is at or after this key. */
    /* The database's last key when its scan began. The scan ends there, because a busy node adds
     * records faster than they are read. */
    struct key last;
    uint64_t bytes; /* The bytes and records that this pass has read. */
    uint64_t records;
};

/* Reads about `bytes` more. Returns ERR_END when the pass is complete. After ERR_CORRUPT, whose
 * message names the damaged record, the next step continues after that record. Other errors:
 * ERR_BUSY, ERR_IO. */
int scrub_step(struct store *store, struct scrub *scrub, uint64_t bytes, struct error *error);

#endif
