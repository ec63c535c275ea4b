/* block.h - makes blocks (run.h), and compresses and unpacks their payloads. Only this module uses
 * zstd.
 *
 * A frame is one Zstandard frame (RFC 8878) that states its content's size and needs no dictionary.
 * Versions of zstd compress differently, but unpack the same. So apply must never compress.
 * Thread: one at a time for each object. */
#ifndef POSTOFFICE_STORAGE_BLOCK_H
#define POSTOFFICE_STORAGE_BLOCK_H

#include "base/error.h"
#include "storage/db/run.h"
#include "storage/db/state_marks.h"

/* Messages with ascending ids that are to be cut into blocks. A zeroed draft is empty. */
struct draft {
    struct encoder heads;
    struct encoder payloads;
    struct draft_item {
        uint64_t id;
        uint32_t head; /* The message's offsets in `heads` and `payloads`. */
        uint32_t payload;
    } * items;
    size_t count;
    size_t capacity;
};

void draft_add(struct draft *draft, uint64_t id, struct slice record, size_t payload_bytes);
/* Keeps only the first `count` messages. */
void draft_truncate(struct draft *draft, size_t count);
void draft_close(struct draft *draft);

/* A range of a draft's messages: [begin, end). */
struct draft_part {
    const struct draft *draft;
    size_t begin;
    size_t end;
};

/* Returns whether the range lies within the draft, and fits into one block. The functions below
 * require that. */
bool block_fits(struct draft_part part);
/* Returns the size of the part's records. */
uint32_t block_records_bytes(struct draft_part part);
struct slice block_payloads(struct draft_part part);
/* Appends the block. `payloads` is the result of block_payloads(), already converted to `form`. */
void block_encode(struct encoder *out, struct draft_part part, enum run_form form,
                  struct slice payloads);

/* A compressor. A zeroed struct is ready for use. */
struct block_packer {
    struct ZSTD_CCtx_s *context;
    struct encoder frame; /* The frame that block_pack() has made last. */
};

/* Compresses the payloads into packer->frame. Errors: ERR_NO_MEMORY. */
int block_pack(struct block_packer *packer, struct slice payloads, struct error *error);
void block_packer_close(struct block_packer *packer);

/* The payloads that were unpacked last. A zeroed cache is empty. */
struct block_cache {
    struct ZSTD_DCtx_s *context;
    struct encoder payloads;
    /* Identifies the cached block. The caller sets it, and block_unpack() zeroes it. */
    struct state_hash block;
};

/* Unpacks a frame into the cache. `size` is the expected size of the payloads; nothing is allocated
 * unless the frame states the same size. Errors, without a message: ERR_CORRUPT. */
int block_unpack(struct block_cache *cache, struct slice frame, size_t size);
/* Frees the cache's memory, and zeroes it. */
void block_cache_close(struct block_cache *cache);

#endif
