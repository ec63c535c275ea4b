/* vote.h - the vote file: term and vote, and who this node is.
 *
 * Two slots of 4096 bytes, each with a generation and a checksum. A change is written and synced to
 * slot A, then to slot B, and counts when both are done. So one slot is always whole, and a flipped
 * bit in one is repaired from the other. If both are bad, the node does not know how it voted and
 * must not take part again.
 *
 *      0 magic "POSTVOTE"      40 log id u64       4088 checksum u64, XXH3
 *      8 version u32           48 node id u32           over all before
 *     12 stage u32             52 incarnation u32
 *     16 generation u64        56 nonce u64
 *     24 term u64              64 promise u32, in milliseconds
 *     32 vote u64
 *
 * Thread: one at a time; it waits for the disk, so never the loop. */
#ifndef POSTOFFICE_RAFT_VOTE_H
#define POSTOFFICE_RAFT_VOTE_H

#include "base/error.h"

#include <stdint.h>

enum vote_stage {
    /* There is no log yet, or it is still being created. */
    VOTE_EMPTY = 1,
    VOTE_SERVING = 2,
    /* The node was removed: its log and store are no longer used. */
    VOTE_REMOVED = 3,
};

struct vote {
    enum vote_stage stage;
    uint64_t term;
    uint64_t vote;   /* A Raft id; 0: none in this term. */
    uint64_t log_id; /* Random; the segments carry it too. */
    uint32_t node_id;
    uint32_t incarnation; /* 1 for initial members; random for a node that joins. */
    /* This node's random part of the log id (bootstrap.h); 0: it started alone, or was
     * restored. After `postoffice recover` it is the log id of the former cluster. */
    uint64_t nonce;
    /* For how long this node has promised not to vote after it answers a leader; 0: not
     * recorded. It is an election timeout. It is stored because the node may restart with a
     * shorter timeout, and must still keep its promise. */
    uint32_t promise_ms;
};

/* Returns the Raft id. A node that comes back empty never votes under an old one. */
static inline uint64_t vote_raft_id(const struct vote *vote)
{
    return (uint64_t)vote->incarnation << 16 | vote->node_id;
}

struct vote_file;

/* Opens and reads the file in the directory, and repairs a bad or older slot. Errors: ERR_NOT_FOUND
 * (there is none), ERR_CORRUPT (both slots are bad), ERR_VERSION, ERR_IO. */
int vote_open(int directory, struct vote_file **ret, struct vote *ret_vote, struct error *error);

/* Reads the file without changing it, since another process may be using it. Returns false if it
 * cannot be read. */
bool vote_peek(const char *directory, struct vote *ret_vote);

/* Creates the file atomically. The directory must have none. Errors: ERR_IO, ERR_NO_SPACE. */
int vote_create(int directory, const struct vote *vote, struct vote_file **ret,
                struct error *error);

/* The vote is durable when this returns 0. After an error the file cannot be trusted. */
int vote_write(struct vote_file *file, const struct vote *vote, struct error *error);

void vote_close(struct vote_file *file); /* NULL is fine. */

#endif
