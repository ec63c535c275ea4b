/* timeouts.h - decides when a connection has taken too long.
 *
 *     IDLE --bytes--> RECEIVING --whole--> WAITING --answer--> SENDING
 *      ^                                                          |
 *      +----------------------------------------------------------+
 *
 * After a grace period, a request must arrive and its answer must be read at a minimum rate. So a
 * large body on a slow line may take minutes, but a client that sends a byte a second is
 * disconnected. WAITING is the node's time, and has no limit here.
 * No I/O, no clock. Thread: any. */
#ifndef POSTOFFICE_HTTP_TIMEOUTS_H
#define POSTOFFICE_HTTP_TIMEOUTS_H

#include <stddef.h>
#include <stdint.h>

struct timeouts {
    uint32_t idle_ms;          /* A connection may rest so long between requests. */
    uint32_t grace_ms;         /* The rate applies only after this time. */
    uint32_t bytes_per_second; /* This is the minimum rate. */
};

/* Most connection pools close idle connections within a minute. The rate is that of a bad mobile
 * line. */
#define TIMEOUTS_DEFAULT                                                                           \
    ((struct timeouts){.idle_ms = 75000, .grace_ms = 15000, .bytes_per_second = 16384})

enum activity { IDLE, RECEIVING, WAITING, SENDING };

/* Returns whether the activity that began at `since_ms` has taken too long. `bytes` is how much
 * of the request has arrived so far, or how much of the answer is to be sent. */
bool timeouts_expired(const struct timeouts *timeouts, enum activity activity, uint64_t since_ms,
                      uint64_t now_ms, size_t bytes);

#endif
