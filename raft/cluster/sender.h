/* sender.h - sends a leader's entries and heartbeats to one other member.
 *
 *     AppendEntries --> waits in sends --> entries from the tail, or read back
 *        |                                   --> split by bytes --> send()
 *        `--> without entries: at once
 *
 * The core sends optimistically, and learns of a loss when the follower rejects a heartbeat. But a
 * heartbeat may overtake entries, which must not look like a loss. So its previous index is rewound
 * to the match index, unless something was lost or the follower makes no progress.
 *
 * The core also starts again at the match index whenever an answer takes longer than a heartbeat
 * interval. Entries that are still in transit on a slow line are not sent a second time.
 * No I/O, no clock. Thread: the loop. */
#ifndef POSTOFFICE_RAFT_SENDER_H
#define POSTOFFICE_RAFT_SENDER_H

#include "raft/core/replica.h"
#include "raft/log/log_reader.h"

enum { SENDER_SENDS = 32 }; /* The most AppendEntries that can wait for their entries to be read. */

struct sender_send {
    struct raft_append_entries append;
    struct frame_stamp stamp;
};

/* A zeroed sender has sent nothing. */
struct sender {
    uint64_t raft_id; /* The member's Raft id in the configuration; 0: none yet. */
    /* AppendEntries with entries, oldest first. They are sent in order, so a later one waits for
     * the entries of an earlier one. */
    struct sender_send sends[SENDER_SENDS];
    unsigned sends_start;
    unsigned sends_count;
    /* The index of the entry that the oldest of `sends` needs from disk; 0: none. */
    uint64_t wanted_index;
    struct log_read *fetched; /* Entries read from disk; may be NULL. */
    /* Entries up to sent_index were sent; `lost` says that one may not have arrived. progress_ms is
     * when the match index last rose, or the first outstanding entry was sent. */
    uint64_t sent_index;
    uint64_t match_index;
    uint64_t progress_ms;
    bool lost;
    /* The entries that were handed to the current connection without a gap: those after
     * queued_after, up to queued_index. That happened in queued_term; 0: there are none. They count
     * as in transit until transit_until_ms. */
    uint64_t queued_term;
    uint64_t queued_after;
    uint64_t queued_index;
    uint64_t transit_until_ms;
    /* How many connections have broken with entries in transit since the match index last rose. */
    unsigned breaks;
    uint64_t last_send_ms;
    bool too_far; /* The member needs entries that are gone from the log, or are unreadable. */
};

/* What a sender reads, and where it sends. */
struct sender_context {
    const struct replica *replica;
    uint32_t heartbeat_ms;
    uint32_t election_timeout_ms;
    /* Sends a frame, whose entries are borrowed. After an error, this frame and earlier ones may be
     * lost. */
    int (*send)(void *context, const struct frame *frame);
    /* Returns whether frames that send() took have yet to reach the member. May be NULL. */
    bool (*in_transit)(void *context);
    void *context;
};

void sender_close(struct sender *sender);

/* Handles an AppendEntries or InstallSnapshot from the core. InstallSnapshot is not sent: the
 * member must fetch a snapshot itself (join.h). Until then it gets heartbeats that match every log,
 * which keep it from starting an election. */
void sender_send(struct sender *sender, const struct sender_context *context,
                 const struct raft_message *message, const struct frame_stamp *stamp);
/* Reports that entries could not be sent. */
void sender_lost(struct sender *sender);
/* Reports that the connection has broken, so that entries which were already sent may be lost
 * too. */
void sender_broken(struct sender *sender);
/* Returns whether connection after connection breaks as soon as it carries entries. */
bool sender_is_blocked(const struct sender *sender);

/* Takes entries that were read from wanted_index on. Returns false if the first is unreadable. Then
 * the replica must forget the log up to there (replica_skip_unreadable()), so that the member gets
 * a snapshot. */
bool sender_take_read(struct sender *sender, const struct sender_context *context,
                      struct log_read *read);
/* Frees the entries that were read ahead but will not be sent. */
void sender_drop_read(struct sender *sender, const struct replica *replica);

#endif
