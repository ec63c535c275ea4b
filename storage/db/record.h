/* record.h - records with checksums. A database holds a record's content followed by 8 bytes of
 * checksum (state_hash.h), which each write computes and each read verifies. Damage is noted
 * (damage.h). It fails a read, but a put or a delete only if a page's header is damaged (pages.h).
 *
 * Content that was read is borrowed until the transaction ends, and in a write transaction only
 * until its next put or delete. Never pass borrowed content to a put.
 *
 * While the previous transaction is being committed, record_insert(), record_reserve() and
 * record_replace() do not wait: their writes are deferred (deferred.h). All other functions wait
 * for that commit.
 * Errors: ERR_CORRUPT names the database and the key. ERR_NOT_FOUND and ERR_END are ordinary
 * results and have no message.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_RECORD_H
#define POSTOFFICE_STORAGE_RECORD_H

#include "storage/db/deferred.h"
#include "storage/db/environment.h"
#include "storage/model/clock_leaps.h"
#include "storage/model/id_space.h"

enum { RECORD_CHECK_SIZE = 8 };

/* Errors: ERR_NOT_FOUND. */
int record_get(struct transaction *transaction, enum database database, struct slice key,
               struct slice *ret_content, struct error *error);
/* Returns whether this result of reading something that must exist means that it is lost for good,
 * so that the caller should go on without it. */
bool record_is_lost(const struct transaction *transaction, int rc);
/* Verifies the records on both sides of a key that is missing. If damage to a key has misled the
 * search, it ends beside that record, and the damage is noted. */
void record_look_around(struct transaction *transaction, enum database database, struct slice key);
/* Reads the cluster's own record. */
int record_get_global(struct transaction *transaction, struct global_row *ret_row,
                      struct error *error);
/* Reads when the log's clock was set back (restore.h); 0: never. */
int record_get_clock_set(struct transaction *transaction, uint64_t *ret_ms, struct error *error);
int record_get_leaps(struct transaction *transaction, struct clock_leaps *ret_leaps,
                     struct error *error);
/* Appends the stored list of short_hosts.h. */
int record_get_short_hosts(struct transaction *transaction, struct encoder *list,
                           struct error *error);
/* Reads the id spaces: those of a cluster that was restored, or the one in `row`. */
int record_get_id_spaces(struct transaction *transaction, const struct global_row *row,
                         struct id_spaces *ret_spaces, struct error *error);
/* Puts or replaces. */
int record_put(struct transaction *transaction, enum database database, struct slice key,
               struct slice content, struct error *error);
/* Writes a new key without looking for an old record. If there is one, that is corruption. */
int record_insert(struct transaction *transaction, enum database database, struct slice key,
                  struct slice content, struct error *error);

/* The hash of a stored record, so that its owner can replace it without reading it. Zeroed: not
 * known yet. */
struct record_memory {
    bool known;
    struct state_hash term;
};
/* Puts or replaces a record that only the owner of `memory` writes. */
int record_replace(struct transaction *transaction, enum database database, struct slice key,
                   struct slice content, struct record_memory *memory, struct error *error);

/* Deletes a record. One that is missing was lost to damage, and is no error. */
int record_delete(struct transaction *transaction, enum database database, struct slice key,
                  struct error *error);

/* Deletes all records of the database without reading them, so the state hash stays as it is. */
int record_clear(struct transaction *transaction, enum database database, struct error *error);

/* Finds the number of records, without a scan. */
int record_count(struct transaction *transaction, enum database database, uint64_t *ret_count,
                 struct error *error);

/* Carries out a deferred write, which the state hash includes already. */
int record_write(struct transaction *transaction, const struct deferred_write *write,
                 struct error *error);

/* Write a new record in two steps: record_reserve() makes room, the caller fills it, and
 * record_seal() adds the checksum. The transaction must not be used in between. `last` says that
 * the key is above all others, which is faster. */
int record_reserve(struct transaction *transaction, enum database database, struct slice key,
                   size_t length, bool last, uint8_t **ret_content, struct error *error);
void record_seal(struct transaction *transaction, enum database database, struct slice key,
                 uint8_t *content, size_t length);

/* Finds the size of the database's pages, without a scan. */
int record_space(struct transaction *transaction, enum database database, uint64_t *ret_bytes,
                 struct error *error);

/* Appends a record from another store after all others. `value` includes the checksum. The caller
 * verifies it and maintains the state hash. */
int record_append(struct transaction *transaction, enum database database, struct slice key,
                  struct slice value, struct error *error);

/* A position in a database. In a write transaction, close it before any put or delete that does not
 * go through it. */
struct cursor {
    struct transaction *transaction;
    struct MDB_cursor *cursor;
    enum database database;
    struct slice key; /* The current record. */
    struct slice content;
    struct state_hash term;
    bool damaged; /* Neither its key nor its content can be trusted. */
    bool lenient; /* Moves arrive at a damaged record without an error. */
};

int cursor_open(struct transaction *transaction, enum database database, struct cursor *cursor,
                struct error *error);
void cursor_close(struct cursor *cursor); /* A zeroed one is fine. */
/* Seek to the first record at or after the key, or to the last one at or before it. All moves
 * return 0, ERR_END or ERR_CORRUPT. */
int cursor_seek(struct cursor *cursor, struct slice key, struct error *error);
int cursor_seek_back(struct cursor *cursor, struct slice key, struct error *error);
/* Opens the cursor and seeks to the first record at or after the key. Close it also on failure. */
int cursor_open_at(struct transaction *transaction, enum database database, struct slice key,
                   struct cursor *cursor, struct error *error);
/* The same with `lenient` set. */
int cursor_open_lenient(struct transaction *transaction, enum database database, struct slice key,
                        struct cursor *cursor, struct error *error);
/* Returns ERR_CORRUPT if the current record is damaged. */
int cursor_check(const struct cursor *cursor, struct error *error);
int cursor_next(struct cursor *cursor, struct error *error);
int cursor_previous(struct cursor *cursor, struct error *error);
/* Writes a record near the cursor, which saves most of the search. If the key exists, the cursor
 * must be at it. Afterwards it can only seek. */
int cursor_put(struct cursor *cursor, struct slice key, struct slice content, bool exists,
               struct error *error);
/* Deletes the current record; cursor_next() then moves to the one after it. */
int cursor_delete(struct cursor *cursor, struct error *error);

/* Returns the record's content and checksum, as they are stored. */
static inline struct slice cursor_value(const struct cursor *cursor)
{
    return slice_of(cursor->content.data, cursor->content.length + RECORD_CHECK_SIZE);
}

/* Returns whether the record's key begins with the prefix. */
static inline bool cursor_within(const struct cursor *cursor, struct slice prefix)
{
    return cursor->key.length >= prefix.length &&
           memcmp(cursor->key.data, prefix.data, prefix.length) == 0;
}

/* Describes a record that cannot be decoded, and returns `code`: ERR_CORRUPT or ERR_VERSION. */
int record_error(struct error *error, int code, enum database database, struct slice key);

#endif
