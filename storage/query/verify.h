/* verify.h - reads the whole store to verify it. Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_VERIFY_H
#define POSTOFFICE_STORAGE_VERIFY_H

#include "storage/apply/seal_ids.h"
#include "storage/query/query.h"

struct verify_report {
    uint64_t records;
    uint64_t bytes; /* Keys and contents. */
    struct state_hash hash;
    struct seal_ids keys;
};

/* Reads every record, verifies its checksum, decodes it (row_check.h), and compares the sum of all
 * with the stored state hash. It holds the view all that time. ERR_CORRUPT names the first bad
 * record, or says that the sums differ: then a record was lost, an old one has come back, or a
 * damaged one was deleted. */
int verify_all(struct view *view, struct verify_report *ret_report, struct error *error);
/* Returns the error for sums that differ. */
int verify_hash_error(struct error *error);

#endif
