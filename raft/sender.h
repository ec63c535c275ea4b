/* sender.h - what goes from a leader to one other member.
 *
 *     AppendEntries --> waits in sends --> entries from the tail, or read back
 *        |                                   --> split by bytes --> send()
 *        `--> without entries: at once
 *
 * The core numbers what it sends as if nothing were ever lost, and finds out by
 * a heartbeat that the follower refuses. A heartbeat may overtake entries on
 * their way, which must not look like a loss: it is put back to what is known
 * to match, unless something was lost or the follower does not come forward.
 * No I/O, no clock. Thread: the loop. */
#ifndef POSTOFFICE_RAFT_SENDER_H
#define POSTOFFICE_RAFT_SENDER_H

#include "raft/log_reader.h"
#include "raft/replica.h"

enum {
    SENDER_SENDS = 32
}; /* AppendEntries that wait for entries to be read. */

struct sender_send {
    struct raft_append_entries append;
    struct frame_stamp stamp;
};

/* Zero-initialised: nothing was sent. */
struct sender {
    uint64_t raft_id; /* By the configuration; 0: none yet. */
    /* AppendEntries with entries, oldest first: the line keeps their order, so that a
     * later one waits for an earlier one's entries. */
    struct sender_send sends[SENDER_SENDS];
    unsigned sends_start;
    unsigned sends_count;
    uint64_t wanted_index;    /* To be read for the oldest of them; 0. */
    struct log_read *fetched; /* Read for it; NULL: nothing. */
    /* What is on its way: entries up to sent_index were sent, of which one
     * may be lost; progress_ms: when it last acknowledged a further one, or
     * the first of them was sent. */
    uint64_t sent_index;
    uint64_t match_index;
    uint64_t progress_ms;
    bool lost;
    uint64_t last_send_ms;
    bool
        too_far; /* What it lacks is no longer in the log, or cannot be read. */
};

/* What a sender looks at, and where it sends. */
struct sender_scene {
    const struct replica *replica;
    uint32_t heartbeat_ms;
    uint32_t election_timeout_ms;
    /* The entries are borrowed. Not 0: this and what went before may be lost. */
    int (*send)(void *context, const struct frame *frame);
    void *context;
};

void sender_close(struct sender *sender);

/* The core sends AppendEntries, or wants to install a state (RAFT_INSTALL_SNAPSHOT):
 * the member has to fetch one by the door. Until then a heartbeat that every log agrees
 * with keeps it quiet. */
void sender_send(struct sender *sender, const struct sender_scene *scene,
                 const struct raft_message *message,
                 const struct frame_stamp *stamp);
/* Something did not get to the member: its connection has broken. */
void sender_lost(struct sender *sender);

/* Entries were read for it, from wanted_index on. Takes them. False: the first one cannot
 * be read. The replica then has to forget the log up to there (replica_pass()), so that a
 * copy of the state makes up for it. */
bool sender_take_read(struct sender *sender, const struct sender_scene *scene,
                      struct log_read *read);
/* Drops what was read ahead and will not be sent. */
void sender_drop_read(struct sender *sender, const struct replica *replica);

#endif
