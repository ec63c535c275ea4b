/* deferred.h - writes that wait in memory while a commit is under way.
 *
 * A transaction that is being committed takes no more writes. What is applied meanwhile is
 * collected here, in order, and written to the next transaction. The list holds plain records, and
 * operations that must read the store but whose result is already known (machine_write_deferred()).
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_DEFERRED_H
#define POSTOFFICE_STORAGE_DEFERRED_H

#include "storage/db/schema.h"

/* A zeroed list is empty. */
struct deferred {
    /* Owned: each struct deferred_write, followed by its key and value. */
    uint8_t *bytes;
    size_t length;
    size_t capacity;
};

enum deferred_kind {
    DEFERRED_RECORD,
    DEFERRED_OUTCOMES,  /* key: publisher's id; value: struct settled []. */
    DEFERRED_POSITIONS, /* key: topic's id; value: struct log_pair []. */
    DEFERRED_FORGETTING /* key: an idempotency key; value: the request's time and window. */
};

struct deferred_write {
    enum deferred_kind kind;
    enum database database; /* Only for a record, like the flags. */
    unsigned flags;         /* For mdb_put(). */
    struct slice key;
    struct slice value; /* Borrowed from the list. */
};

/* Adds a write with a copy of its key. Only the value's length is used: returns room for the value,
 * which the caller fills before it adds another write. */
uint8_t *deferred_add(struct deferred *deferred, const struct deferred_write *write);
/* Reads the write at *at and advances *at. Returns false at the end. */
bool deferred_next(const struct deferred *deferred, size_t *at, struct deferred_write *ret_write);
/* Empties the list. */
void deferred_reset(struct deferred *deferred);
void deferred_close(struct deferred *deferred);

#endif
