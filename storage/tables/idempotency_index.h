/* idempotency_index.h - finds the row of an idempotency key.
 *
 * Keys are random, so a table in their order dirties a page for each one that comes or goes. From
 * FEATURE_LEVEL_KEYS_BY_TIME on, a key's row is in `idem_time`, which grows at one end and shrinks
 * at the other. This index has a hint for each: a key with this hash expires at that time.
 *
 *     hash u32   its highest 8 bits are the group, its highest 18 the bucket, its lowest 16 the tag
 *     idem_hash  bucket u32         hints: until ms u48 and tag, in a u64
 *                "state"            seed u64 | next group u8 | a mark u64 for each group
 *
 * New hints wait in memory, and commits write them group by group, so that many share a page. A
 * group's keys from its mark on may lack a stored hint; they are read again when the store opens.
 * A hint without a row does no harm, and is dropped when its bucket is written. The index is
 * outside the state hash, and is rebuilt if `idem_hash` is empty.
 *
 * The rows of older keys, and of those that never expire, are in `idem`.
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_IDEMPOTENCY_INDEX_H
#define POSTOFFICE_STORAGE_IDEMPOTENCY_INDEX_H

#include "storage/db/record.h"

enum { HINT_GROUPS = 256 };
#define HINT_UNTIL_MS_END (UINT64_C(1) << 48)

struct hint {
    uint32_t hash;
    uint64_t until_ms; /* 0: the row is in `idem`, and the hint is never stored. */
};

struct hint_group {
    struct hint *hints; /* Those that wait. */
    uint8_t *filter;    /* Has a bit for the end of each of their hashes; NULL without hints. */
    size_t count;
    size_t capacity;
    size_t written; /* The first so many are in the commit under way. */
    uint64_t mark_ms;
};

/* Zeroed: not loaded. */
struct idempotency_index {
    bool loaded;
    bool state_changed;
    uint8_t next_group;
    uint64_t seed;
    uint64_t latest_ms; /* Of the last hint. */
    size_t waiting;
    size_t uncommitted; /* Keys that a new view lacks. */
    size_t committing;  /* Those of them in the commit under way. */
    struct hint_group groups[HINT_GROUPS];
};

/* Does nothing if it is loaded. A new index takes `seed`, which clients should not know. */
int idempotency_index_load(struct idempotency_index *index, struct transaction *transaction,
                           uint64_t seed, struct error *error);
void idempotency_index_close(struct idempotency_index *index);

/* Notes a new row. `until_ms` is as in struct hint, and below HINT_UNTIL_MS_END. */
void idempotency_index_add(struct idempotency_index *index, struct slice key, uint64_t until_ms);
/* Returns whether the key may have been added since the last commit that has ended. */
bool idempotency_index_may_be_recent(const struct idempotency_index *index, struct slice key);
/* Requests the page that idempotency_index_find() will read. */
void idempotency_index_read_ahead(const struct idempotency_index *index,
                                  const struct transaction *transaction, struct slice key);
/* Finds a key in either table. A row of `idem` that is lost to damage is zeroed. Errors:
 * ERR_NOT_FOUND. */
int idempotency_index_find(const struct idempotency_index *index, struct transaction *transaction,
                           struct slice key, struct idempotency_row *ret_row, struct error *error);

/* Before a commit: writes groups until at most `waiting_max` hints wait. Overwrites `scratch`. */
int idempotency_index_flush(struct idempotency_index *index, struct transaction *transaction,
                            size_t waiting_max, struct encoder *scratch, struct error *error);
/* After that commit. */
void idempotency_index_committed(struct idempotency_index *index);

#endif
