/* copy_reader.h - parses a copy (copy.h) and verifies that it is complete.
 *
 * Each frame is checked before it is used, each record against its own checksum, and all records
 * together against the state hash. Records are passed on in order: databases by number, keys
 * ascending.
 * Thread: the caller's. */
#ifndef POSTOFFICE_STORAGE_COPY_READER_H
#define POSTOFFICE_STORAGE_COPY_READER_H

#include "storage/copy/copy_format.h"

/* Gets each record of a known database; the slices are borrowed. */
typedef int (*copy_record)(void *context, enum database database, struct slice key,
                           struct slice value, struct error *error);

struct copy_reader {
    copy_record record;
    void *context;
    struct copy_head head; /* The copy's header. Its texts point into `head_bytes`. */
    uint8_t *head_bytes;   /* The bytes of the header; NULL until it has arrived. */
    struct state_hash hash;
    uint64_t records;
    uint64_t number; /* The next frame's number. */
    bool begun;      /* COPY_MAGIC has arrived. */
    bool ended;
    bool salvaged; /* The copy was made of a damaged store. */
    struct copy_salvage salvage;
    struct key last_key; /* The previous key in the frame's database. */
    uint8_t *bytes;      /* The frame that is arriving. */
    size_t length;
    struct encoder rest; /* A record that has arrived in part. */
    uint8_t rest_database;
    /* The reader of the real copy inside a wrapper (copy_format.h); NULL: this copy is no
     * wrapper. */
    struct copy_reader *inner;
    bool is_inner;
};

void copy_reader_open(struct copy_reader *reader, copy_record record, void *context);
/* Parses the next bytes of the copy. The first error is final. */
int copy_reader_take(struct copy_reader *reader, struct slice bytes, struct error *error);
void copy_reader_close(struct copy_reader *reader);

#endif
