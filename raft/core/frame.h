/* frame.h - the encoding of messages between members. No I/O.
 *
 *     header (48)          fields            payload
 *     | sum, lengths | numbers, sums ... | entries' bytes, as they arrived |
 *        checked alone   covered by header   covered by sums in the fields
 *
 * The header has its own checksum, so that its lengths can be trusted before anything is allocated;
 * each type also bounds them. Fields and payload are read into one buffer. The payload is copied
 * neither for sending nor after receiving. All numbers are little-endian:
 *
 *     0 checksum u64   XXH3 of the rest of the header
 *     8 fields u64     XXH3 of the fields
 *    16 promise_ms u64 } the stamp
 *    24 time_ms u64    }
 *    32 magic u32      "POSF"
 *    36 length u32     of the fields
 *    40 length u32     of the payload
 *    44 version u8
 *    45 type u8        enum frame_type
 *    46 zero u16
 *
 * The stamp carries the lease. A request has the sender's time, and its result returns that time,
 * so a leader knows since when a majority follows it. A result also says for how long the follower
 * votes for nobody else.
 *
 * Each type belongs to one of three channels, which are separate connections: entries delay no
 * heartbeat, and neither delays a forwarded API request. Frames of one channel keep their order. A
 * heartbeat may overtake entries, so its sender uses a previous entry that is known to match;
 * otherwise the follower would reject it.
 *
 * The messages are those of the Raft paper (Ongaro and Ousterhout 2014) as libraft has them.
 * Thread: any. */
#ifndef POSTOFFICE_RAFT_FRAME_H
#define POSTOFFICE_RAFT_FRAME_H

#include "base/error.h"
#include "raft/core/entry.h"

#include <raft.h>

enum { FRAME_VERSION = 1, FRAME_HEADER = 48 };

/* These numbers are sent. Raft's are those of libraft. */
enum frame_type {
    FRAME_APPEND_ENTRIES = RAFT_APPEND_ENTRIES,
    FRAME_APPEND_ENTRIES_RESULT = RAFT_APPEND_ENTRIES_RESULT,
    FRAME_REQUEST_VOTE = RAFT_REQUEST_VOTE,
    FRAME_REQUEST_VOTE_RESULT = RAFT_REQUEST_VOTE_RESULT,
    FRAME_INSTALL_SNAPSHOT = RAFT_INSTALL_SNAPSHOT,
    FRAME_TIMEOUT_NOW = RAFT_TIMEOUT_NOW,
    FRAME_REQUEST, /* A call; its kind is in struct frame_call. */
    FRAME_ANSWER,
    FRAME_PING, /* Shows that the connection is alive. */
    FRAME_TYPES,
};

enum frame_channel { CHANNEL_ENTRIES, CHANNEL_CONTROL, CHANNEL_CALLS, CHANNELS };

struct frame_stamp {
    uint64_t promise_ms;
    uint64_t time_ms;
};

struct frame_call {
    uint64_t id;   /* Chosen by the caller; the answer repeats it. */
    uint32_t kind; /* The transport does not interpret it. */
};

/* Only what belongs to the type is set. */
struct frame {
    enum frame_type type;
    struct frame_stamp stamp;
    /* For the Raft types. server_id is the other member's. Its pointers are NULL: their data is in
     * the members below. */
    struct raft_message message;
    /* AppendEntries: message.append_entries.n_entries entries that follow the previous index.
     * Encoding reads term, type, checksum and payload. */
    struct entry *entries;
    /* InstallSnapshot: the membership in libraft's encoding, and a description of the state. */
    struct slice configuration;
    struct slice description;
    struct frame_call call;
    /* The call's body, or all payloads of a decoded AppendEntries. */
    struct slice payload;
    /* Holds the call's body, or everything that was decoded. */
    struct buffer *buffer;
};

const char *frame_type_name(enum frame_type type);

/* --- Sending ------------------------------------------------------------ */

/* Returns how many of these entries go into the next AppendEntries: as many as fit in
 * BOUND_APPEND_BYTES, and at least one. A CHANGE can only be the first, as the receiving core
 * requires. */
unsigned frame_fit(const struct entry *entries, unsigned count);

struct frame_size {
    size_t head; /* Header and fields. */
    size_t payload;
    enum frame_channel channel;
};

/* Errors: ERR_TOO_LARGE. */
int frame_measure(const struct frame *frame, struct frame_size *ret);

/* Writes the head with the measured size. The caller sends the entries' payloads, or the call's
 * body, after it. */
void frame_encode(const struct frame *frame, const struct frame_size *size, uint8_t *head);

/* --- Receiving ---------------------------------------------------------- */

struct frame_header {
    enum frame_type type;
    enum frame_channel channel;
    uint32_t fields_bytes;
    uint32_t payload_bytes;
    uint64_t fields_checksum;
    struct frame_stamp stamp;
};

static inline size_t frame_body_bytes(const struct frame_header *header)
{
    return (size_t)header->fields_bytes + header->payload_bytes;
}

/* Errors: ERR_CORRUPT, ERR_VERSION, ERR_TOO_LARGE. */
int frame_header_decode(const uint8_t bytes[FRAME_HEADER], struct frame_header *ret,
                        struct error *error);

/* `body` holds fields and payload, and `from` is the sender's Raft id. `entries` has room for
 * BOUND_APPEND_ENTRIES. The frame borrows everything: call entry_ref() on each entry that is kept
 * or given to replica_receive(). Errors: ERR_CORRUPT. */
int frame_decode(const struct frame_header *header, struct buffer *body, uint64_t from,
                 struct entry *entries, struct frame *ret, struct error *error);

#endif
