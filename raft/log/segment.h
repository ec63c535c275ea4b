/* segment.h - the bytes of one log segment: formats, checks, and the walk over its records. No I/O.
 *
 *     0        header block: number, random seed, log id, checksum
 *     4096     record BASE    what the log was before this segment
 *              record ...     commands, barriers, changes of membership
 *              record MARK    (nothing new came for a while)
 *              unused, or what was here before the segment was recycled
 *
 * A record is a header of 56 bytes, the payload, and zeros up to a multiple of
 * 8. All numbers are little-endian:
 *
 *     0 checksum u64   XXH3 of the rest of the header, seeded by the segment
 *     8 chain u64      checksum of the record before (the first: of the block)
 *    16 payload u64    XXH3 of the payload, as computed at submit
 *    24 index u64      BASE: the index before; MARK: the last
 *    32 term u64
 *    40 length u32     of the payload
 *    44 batch u32      counts the writes to this segment, from 1
 *    48 type u8        enum record_type
 *    49 flags u8       1: the last record of its batch
 *    50 zero u16
 *    52 sign u32       "POSR"
 *
 * A recycled segment still holds old records. The seed and the chain keep them from being read as
 * the continuation of the new ones. Each header can also be checked alone.
 *
 * A bad record is either damaged or torn, and the records after it show which. A *batch* is the
 * records of one write. It is written only after the previous batch is synced. So a bad record must
 * once have been durable if a header of a later batch follows it, or if a later segment has any
 * record. Such a record is *damaged*, and the node must not vote.
 *
 * Any other bad record is *torn*: its write never finished, and was never acknowledged. The log is
 * truncated there. When the log is idle, a MARK record is written as a further batch. Damage in the
 * batch before it can then be recognised too.
 *
 * Truncation needs no kind of record of its own. A record may repeat an index that the log already
 * has. It then replaces all entries from that index on. Thread: any. */
#ifndef POSTOFFICE_RAFT_SEGMENT_H
#define POSTOFFICE_RAFT_SEGMENT_H

#include "base/codec.h"
#include "base/error.h"
#include "raft/core/entry.h"

enum {
    SEGMENT_BLOCK = 4096, /* The header's size, and the alignment for O_DIRECT. */
    SEGMENT_VERSION = 1,
    RECORD_HEADER = 56,
    RECORD_ALIGNMENT = 8,
    /* The bytes left free after every entry, so that a MARK record always fits. */
    SEGMENT_MARK_ROOM = RECORD_HEADER,
    SEGMENT_BYTES_MIN = 4 * SEGMENT_BLOCK,
    /* The longest payload in which segment_repair() searches for a wrong byte. That covers every
     * Raft configuration, and keeps the search quick. */
    SEGMENT_REPAIR_BYTES = 1024,
};

enum record_type {
    RECORD_COMMAND = ENTRY_COMMAND,
    RECORD_BARRIER = ENTRY_BARRIER,
    RECORD_CHANGE = ENTRY_CHANGE,
    RECORD_BASE = 16,
    RECORD_MARK = 17,
};

struct segment_header {
    uint64_t number; /* The segment's number. Numbers start at 1 and have no gaps. */
    uint64_t seed;
    /* The id of the node's log. A segment with another id belongs to another log. */
    uint64_t log_id;
    uint64_t bytes; /* The size of the segment's file. */
    uint64_t chain; /* The header block's checksum. The first record stores it as its `chain`. */
};

/* Encodes the header into `block`, and sets header->chain. */
void segment_header_encode(struct segment_header *header, uint8_t block[SEGMENT_BLOCK]);
/* Decodes a header block. Errors: ERR_CORRUPT, ERR_VERSION. Their text does not name the file. */
int segment_header_decode(const uint8_t block[SEGMENT_BLOCK], struct segment_header *ret,
                          struct error *error);

struct record {
    uint64_t index;
    uint64_t term;
    uint64_t payload_checksum;
    uint32_t length;
    uint32_t batch;
    enum record_type type;
    bool ends_batch;
};

/* Returns the bytes that a record takes in the segment, including its header and padding. */
size_t record_size(size_t payload_length);

/* The position of the next record, for both the reader and the writer. */
struct segment_cursor {
    uint64_t seed;
    uint64_t chain;
    uint64_t offset;
    uint64_t bytes;
    /* The offset at which the file's data ends; only zeros follow. Only the reader uses it. */
    uint64_t written;
    uint32_t batch; /* The batch number of the last record. */
    bool batch_ended;
};

/* Returns a cursor before the first record. */
struct segment_cursor segment_begin(const struct segment_header *header);

/* Returns whether a record with this payload fits, and a MARK after it. */
bool segment_fits(const struct segment_cursor *cursor, size_t payload_length);

/* Writes a record's header, which gets the cursor's batch number. Then moves the cursor past the
 * whole record, including its payload and padding. */
void record_encode(struct segment_cursor *cursor, struct record *record,
                   uint8_t header[RECORD_HEADER]);

/* Decodes a record's header, and returns whether its own checksum is right. It checks neither the
 * payload nor the chain to the previous record. */
bool record_decode(uint64_t seed, const uint8_t header[RECORD_HEADER], struct record *ret,
                   uint64_t *ret_chain, uint64_t *ret_checksum);

enum segment_verdict {
    SEGMENT_RECORD,  /* *ret is the next record; the cursor has passed it. */
    SEGMENT_END,     /* Nothing more was written. */
    SEGMENT_TORN,    /* An unfinished write begins here; truncate it. */
    SEGMENT_DAMAGED, /* The next record is bad, although it had been synced to disk. */
};

/* Reads the next record. `bytes` is the whole segment, from which the payload is borrowed. The
 * cursor moves only if the result is SEGMENT_RECORD. */
enum segment_verdict segment_next(struct segment_cursor *cursor, struct slice bytes,
                                  struct record *ret, struct slice *ret_payload);

/* After SEGMENT_DAMAGED, repairs a single wrong byte of the record at the cursor. `bytes` is the
 * whole segment; the checksums show which byte it is. Returns false if more is wrong, or the
 * payload exceeds SEGMENT_REPAIR_BYTES. */
bool segment_repair(const struct segment_cursor *cursor, uint8_t *bytes);
/* After SEGMENT_DAMAGED, moves the cursor past a record of which only the payload is damaged.
 * Returns false if its header is damaged. */
bool segment_skip(struct segment_cursor *cursor, struct slice bytes, struct record *ret);

/* Encodes the payload of a BASE record: the log index of the Raft configuration, and the
 * configuration's bytes if there is one. */
void base_encode(const struct log_base *base, struct encoder *encoder);
/* Decodes a BASE's payload. The configuration is a new buffer. Errors: ERR_CORRUPT,
 * ERR_NO_MEMORY. */
int base_decode(const struct record *record, struct slice payload, struct log_base *ret);

#endif
