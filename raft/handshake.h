/* handshake.h - how two members make sure of each other before the first
 * frame. No I/O.
 *
 *     dialer                               listener
 *        | hello: id, cluster, nonce  ------> |  who is it, and does it fit?
 *        | <------ hello: id, cluster, nonce  |
 *        | proof --------------------------> |  does it know the secret?
 *        | <-------------------------- proof |
 *
 * A proof is HMAC-SHA256 (RFC 2104) under the cluster's secret over a label of
 * the side that proves and both hellos. The nonces make each one good for this
 * connection alone, so that nothing recorded can be replayed; the label and
 * the side in the hello, that nothing can be sent back to whom it came from.
 * The dialer proves first: a stranger who dials gets nothing to try guessed
 * secrets on. Without a secret, which only two loopback addresses and ends
 * that require TLS may do, the proof is made under an empty one and guards
 * against damage. While one secret replaces another, a listener accepts both,
 * and answers under the one that the dialer has.
 *
 * What follows the handshake is neither secret nor protected against somebody
 * who can change packets on their way: that is for TLS (secure.h), inside which
 * all of this happens unchanged.
 *
 * A hello is 80 bytes, and stays so in all versions, numbers little-endian; of
 * two versions both sides speak the lower one:
 *
 *     0 magic u32     "POSH"             16 wanted u64    listener: holder
 *     4 version u8                       24 cluster id    16 bytes
 *     5 role u8       enum               40 nonce         32 bytes
 *     6 purpose u8    enum frame_channel    72 checksum u64  XXH3 of the rest
 *     7 secured u8    1: has a secret
 *     8 raft id u64
 *
 * The Raft id is incarnation << 16 | node id. A node without state has no
 * incarnation yet (0); a dialer may want any incarnation of a node (0), or
 * exactly one.
 *
 * Since version 2 the nonce begins with the instance of the process, a random
 * u64 for as long as it runs (identity.h), and with the feature level that its
 * program knows, a u8; the other 23 bytes are new for each connection. And a listener that knows another process under the dialer's Raft
 * id names its instance as the holder, else 0: both prove themselves all the
 * same, and then both refuse, so that each can say for certain why. To a
 * program of version 1 these are random bytes, and a field that it does not
 * look at. Thread: any. */
#ifndef POSTOFFICE_RAFT_HANDSHAKE_H
#define POSTOFFICE_RAFT_HANDSHAKE_H

#include "base/error.h"
#include "base/slice.h"
#include "raft/frame.h"

enum {
    HANDSHAKE_VERSION = 2, /* The newest that this program speaks, */
    HANDSHAKE_VERSION_OLDEST = 1,
    HANDSHAKE_HELLO = 80,
    HANDSHAKE_PROOF = 32,
    HANDSHAKE_NONCE = 32,
    HANDSHAKE_CLUSTER_ID = 16,
    /* A purpose that is no lane: a visitor of any member (join.h). */
    HANDSHAKE_JOIN = 16,
};

enum handshake_role { HANDSHAKE_DIALER = 1, HANDSHAKE_LISTENER = 2 };

struct handshake_options {
    enum handshake_role role;
    struct slice secret; /* Borrowed until init has returned; empty: none. */
    struct slice secret_also; /* Listener: the dialer may have this one. */
    bool is_safe;             /* Without a secret: on loopback, or in TLS. */
    uint8_t cluster_id[HANDSHAKE_CLUSTER_ID]; /* Zero: not known yet. */
    uint64_t raft_id;
    uint64_t wanted_id;             /* Dialer: whom it looks for. */
    enum frame_channel purpose;     /* Dialer: of the connection. */
    uint8_t nonce[HANDSHAKE_NONCE]; /* Random, never used before. */
    uint64_t instance; /* Of this process; takes its place in it. */
    uint8_t level;     /* Feature level that this program knows; as well. */
    /* Listener: which other process has the dialer's Raft id, or 0. NULL: it is
     * not asked for. */
    uint64_t (*find_holder)(void *context, uint64_t raft_id, uint64_t instance);
    void *context;
};

enum handshake_state {
    HANDSHAKE_AWAITS_HELLO,
    HANDSHAKE_AWAITS_PROOF,
    HANDSHAKE_DONE,
    HANDSHAKE_REFUSED,
};

/* Who the other side is; true only once the handshake is done. */
struct handshake_peer {
    uint64_t raft_id;
    uint8_t version;   /* Which both speak. */
    uint64_t instance; /* 0: of version 1. */
    uint8_t level;     /* Feature level that it knows; 1 in version 1. */
    uint8_t cluster_id[HANDSHAKE_CLUSTER_ID];
    enum frame_channel purpose;
};

/* A secret as HMAC takes it: the hash of one that is longer than a block means
 * the same (RFC 2104). */
struct handshake_key {
    uint8_t bytes[64];
    size_t length;
};

void handshake_key_set(struct handshake_key *key, struct slice secret);

struct handshake {
    struct handshake_options options;
    struct handshake_key key;
    struct handshake_key key_also;
    enum handshake_state state;
    struct handshake_peer peer;
    uint64_t holder; /* As the listener has said. */
    /* Both hellos, the dialer's first: what is proved. */
    uint8_t transcript[2 * HANDSHAKE_HELLO];
    uint8_t input[HANDSHAKE_HELLO];
    size_t input_length;
    uint8_t output[HANDSHAKE_HELLO];
    size_t output_length;
};

/* Errors: ERR_INVALID, with words: no secret, and not on loopback. */
int handshake_init(struct handshake *handshake,
                   const struct handshake_options *options,
                   struct error *error);

/* Takes what belongs to the handshake from `bytes` and tells how much that
 * was; what is behind it was not looked at. After an error the connection is
 * to be closed, once what handshake_output() has was sent: it lets the other
 * side say for itself what does not fit. Errors, with words: ERR_INVALID (not
 * of this protocol), ERR_CORRUPT (damaged), ERR_VERSION, ERR_CONFLICT (another
 * cluster, the wrong node, oneself, a wrong secret), ERR_LOCKED (the dialer's
 * identity is another process's; both have proved themselves). */
int handshake_receive(struct handshake *handshake, struct slice bytes,
                      size_t *ret_used, struct error *error);

/* What is to be sent now, once; may be empty. Valid until the next call. */
struct slice handshake_output(struct handshake *handshake);

static inline bool handshake_done(const struct handshake *handshake)
{
    return handshake->state == HANDSHAKE_DONE;
}

/* The words for a connection that ended in the midst of it. */
int handshake_interrupted(const struct handshake *handshake,
                          struct error *error);

/* Returns the log id of a cluster that is recovered from another one. Its lower half shows
 * to the former members whose successor it is; the upper half is random. */
uint64_t handshake_successor(uint64_t log_id, uint64_t random);
/* Returns whether the cluster `id` was recovered from the cluster `of`. A cluster id
 * begins with the log id. */
bool handshake_succeeds(const uint8_t id[HANDSHAKE_CLUSTER_ID],
                        const uint8_t of[HANDSHAKE_CLUSTER_ID]);

/* The node behind a Raft id, and whether an id that is `wanted` (perhaps
 * without incarnation) means this one. */
static inline uint32_t handshake_node(uint64_t raft_id)
{
    return (uint32_t)(raft_id & 0xffff);
}
bool handshake_means(uint64_t wanted, uint64_t raft_id);

#endif
