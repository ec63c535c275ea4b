/* read_index.h - finds out whether a follower is up to date, that is, has applied every write that
 * was acknowledged before a given time (ReadIndex, section 6.4 of the Raft thesis).
 *
 * The follower asks for the leader's applied index, and waits until its own reaches that index. It
 * is then up to date as of the time when it asked. One question serves all client requests that
 * arrived before it. So unauthenticated clients cannot overload the leader with questions.
 *
 * A follower catches up before it refuses a token or a webhook, so a new token, inbox or secret
 * works on every node at once. That takes about one heartbeat. It gives up after three election
 * timeouts, or beyond BOUND_CATCHING_UP waiting requests or their bytes. The API then returns 401,
 * and an inbox 503. A member that has no data yet returns 503 for both.
 *
 * No I/O. Thread: the loop. */
#ifndef POSTOFFICE_REPLICATION_READ_INDEX_H
#define POSTOFFICE_REPLICATION_READ_INDEX_H

#include <stdint.h>

/* The least time between two requests for the leader's applied index. */
enum { READ_INDEX_INTERVAL_US = 5000 };

struct read_index {
    bool is_asking;
    uint64_t asked_us; /* When the leader was last asked for its applied index. */
    /* The `asked_us` of the last question that the leader has answered. It is not the time of the
     * answer. */
    uint64_t answered_us;
    uint64_t index; /* The leader's applied index in its last answer. */
    /* This node has applied every write that was acknowledged to a client before this time. */
    uint64_t current_us;
};

bool read_index_is_current(struct read_index *read, uint64_t since_us, uint64_t applied_index);
/* Returns whether to ask the leader now. If so, report the outcome with read_index_answered() or
 * read_index_failed(). */
bool read_index_ask(struct read_index *read, uint64_t now_us);
void read_index_answered(struct read_index *read, uint64_t index);
void read_index_failed(struct read_index *read);

#endif
