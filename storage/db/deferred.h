/* deferred.h - writes that wait in memory while a commit is under way.
 *
 * A transaction takes no more writes while it is being committed. Writes that are applied meanwhile
 * are collected in this list, in order. machine_write_deferred() later writes them to the next
 * transaction.
 *
 * An item is either a plain record or an operation that must read the store before it writes. Such
 * an operation can wait because the command's result is already known.
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_DEFERRED_H
#define POSTOFFICE_STORAGE_DEFERRED_H

#include "storage/db/schema.h"

/* A zeroed list is empty. */
struct deferred {
    /* The list's own memory: each struct deferred_write, followed by its key and value. */
    uint8_t *bytes;
    size_t length;
    size_t capacity;
};

enum deferred_kind {
    DEFERRED_RECORD,
    /* Successful deliveries. The key is the publisher's id, and the value is an array of struct
     * settled. */
    DEFERRED_OUTCOMES,
    /* New positions of a topic. The key is the topic's id, and the value is an array of struct
     * log_pair. */
    DEFERRED_POSITIONS,
    /* The removal of expired idempotency keys, by idempotency_forget(). The item's key is one
     * idempotency key to remove. Its value holds the request's time, and the age at which keys
     * expire. */
    DEFERRED_FORGETTING
};

struct deferred_write {
    enum deferred_kind kind;
    enum database database; /* The database. It and `flags` are used only for DEFERRED_RECORD. */
    unsigned flags;         /* The flags for mdb_put(). */
    struct slice key;
    struct slice value; /* The value, borrowed from the list. */
};

/* Adds a write with a copy of its key. It does not copy the value, but returns space of the value's
 * length. The caller fills that before it adds another write. */
uint8_t *deferred_add(struct deferred *deferred, const struct deferred_write *write);
/* Reads the write at *at and advances *at. Returns false at the end. */
bool deferred_next(const struct deferred *deferred, size_t *at, struct deferred_write *ret_write);
/* Empties the list. */
void deferred_reset(struct deferred *deferred);
void deferred_close(struct deferred *deferred);

#endif
