/* copy.h - the whole state as one stream, for a member that is rebuilt and for backups.
 *
 * A copy has the records, not LMDB's pages. So it is compact and does not depend on LMDB's file
 * format, and its receiver can verify it by computing the state hash. copy_format.h describes the
 * bytes.
 *
 *     view --> copy_send() --> write(bytes) ... copy_loader_take(bytes) --> store
 *
 * Neither end knows files or sockets: the caller passes the bytes. Each end needs less than 200 MB
 * of memory for a state of any size.
 * Thread: one at a time for each sender and each loader; any for copy_loader_progress(). */
#ifndef POSTOFFICE_STORAGE_COPY_H
#define POSTOFFICE_STORAGE_COPY_H

#include "base/error.h"
#include "base/slice.h"
#include "storage/model/results.h"
#include "storage/query/query.h"

/* The header of a copy. */
struct copy_head {
    struct slice version; /* The version of the program that made the copy. */
    uint64_t applied;     /* The index of the last log entry that the copy includes. */
    struct state_hash hash;
    uint32_t level; /* The feature level (feature_level.h). */
    uint64_t created_ms;
    uint64_t bytes;      /* The estimated size of the copy after this header. */
    struct slice origin; /* Opaque bytes that the sender passed to copy_send(). */
};

enum { COPY_ORIGIN_MAX = 64 * 1024 };

/* Writes all of the bytes, which are borrowed, or fails. */
typedef int (*copy_write)(void *context, struct slice bytes, struct error *error);

/* Sends the view's state in pieces of up to 1 MiB. `origin` (up to COPY_ORIGIN_MAX) is opaque to
 * this module. The view pins pages of the store until it ends, so do not let a slow receiver hold
 * it. Errors: those of `write`, ERR_CORRUPT (names a damaged record), ERR_IO. */
int copy_send(struct view *view, uint64_t created_ms, struct slice origin, copy_write write,
              void *context, struct error *error);

/* Sends a backup, like copy_send(). It also checks that every message can be decoded, because the
 * receiver cannot check that while it streams. */
int copy_send_backup(struct view *view, uint64_t created_ms, struct backup_options options,
                     copy_write write, void *context, struct error *error);

/* The report at the end of a copy that was made of a damaged store. */
struct copy_salvage {
    /* The number of records that the sender could not read. A damaged store may still report 0, if
     * the damage has hit only deleted records. */
    uint64_t unreadable;
    /* The state hash of the records that were actually sent. The hash in the copy's header also
     * covers the unreadable records, so the receiver checks this one instead. */
    struct state_hash hash;
};

struct copy_loader;

/* Makes a new store in `directory`, which must be missing or empty. If it is NULL, the stream is
 * only verified. Errors: those of store_open(), and ERR_EXISTS. */
int copy_loader_new(const char *directory, uint64_t map_bytes, struct copy_loader **ret_loader,
                    struct error *error);

/* Takes the next bytes of the stream, in pieces of any size. The first error is final. ERR_CORRUPT:
 * the stream is damaged or is not a copy. ERR_VERSION: a newer version made it, which the message
 * names. ERR_IO, ERR_NO_SPACE: the store cannot be written. */
int copy_loader_take(struct copy_loader *loader, struct slice bytes, struct error *error);

/* Returns whether the stream has ended. No byte may follow then. */
bool copy_loader_ended(const struct copy_loader *loader);

/* Returns the header, or NULL if it has not arrived. It lives as long as the loader. */
const struct copy_head *copy_loader_head(const struct copy_loader *loader);

/* Returns the salvage report if the stream has ended and was made of a damaged store; otherwise
 * NULL. */
const struct copy_salvage *copy_loader_salvage(const struct copy_loader *loader);
/* Checks whether the copy is free of damage. Call it after the stream has ended. Returns
 * ERR_CORRUPT if a record cannot be decoded, or if the sender could not read some records. Even
 * then, the loader can still make a store from the copy. */
int copy_loader_check(const struct copy_loader *loader, struct error *error);

/* Returns the ids of the encryption keys that the records so far need. The result lives as long as
 * the loader. */
struct seal_ids;
const struct seal_ids *copy_loader_keys(const struct copy_loader *loader);

/* Verifies that nothing is missing, and syncs the store. Only then can store_open() open it.
 * Errors: ERR_CORRUPT if the stream was cut off. */
int copy_loader_finish(struct copy_loader *loader, struct error *error);

/* Frees the loader, and leaves an unfinished store's files to the caller. NULL is fine. */
void copy_loader_free(struct copy_loader *loader);

struct copy_progress {
    uint64_t bytes; /* The bytes of the stream that the loader has received. */
    uint64_t about; /* The estimated size of the whole stream in bytes; 0: not known yet. */
    uint64_t records;
};
struct copy_progress copy_loader_progress(const struct copy_loader *loader);

#endif
