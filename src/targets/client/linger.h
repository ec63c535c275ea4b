/* linger.h - decides how long an idle https connection stays open and is reused; without I/O.
 *
 * Most hosts announce no timeout, and wait for a minute or more. So a connection *lingers*: it
 * stays open beyond the time that keep_alive.h allows. That shows how long its host waits, without
 * risking a request. The *mark* is how long a connection to that host has been seen to stay open,
 * and an earlier close lowers it. A lingering connection is reused only up to KEEP_ALIVE_MARGIN_MS
 * before the mark.
 *
 *     response --- keep_alive.h ---|--- lingers, reused ---|--- lingers, only watched ---| 52 s
 *                                                 the mark, less the margin
 *
 * Times are milliseconds that never run back; `since_ms` is when a connection became idle.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_LINGER_H
#define POSTOFFICE_TARGETS_LINGER_H

#include <stdbool.h>
#include <stdint.h>

enum {
    LINGER_MS = 52 * 1000, /* The longest lingering. Many load balancers close after 60 s. */
    /* The interval of TCP keep-alives, which show that the path still works. */
    LINGER_PROBE_SECONDS = 5,
    /* If a new connection takes longer than this, the server may be out of connection slots. */
    LINGER_CONNECT_MS = 1500,
    /* A server that has accepted another connection within this time is only busy, and not out of
     * slots. */
    LINGER_ACCEPTING_MS = 1000,
    LINGER_PAUSE_MS = 3600 * 1000,
};

/* What is known about one host and port. Zero it first; its members are private. */
struct lingering {
    uint64_t mark_ms;
    uint64_t from_ms; /* Connections that became idle before this time do not linger. */
};

/* Returns whether an idle connection may stay open. */
bool linger_keeps(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Returns whether an idle connection may carry a request. */
bool linger_allows(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);

/* Notes that an idle connection was still open at `seen_ms`. */
void linger_note_open(struct lingering *linger, uint64_t since_ms, uint64_t seen_ms);
/* Notes that the host has closed an idle connection. */
void linger_note_closed(struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Stops the connections that are idle now from lingering, because they may lead to a pod that has
 * failed. */
void linger_note_failure(struct lingering *linger, uint64_t now_ms);
/* Stops all lingering for LINGER_PAUSE_MS, because a lingering connection has lost a request or has
 * blocked a new connection. */
void linger_pause(struct lingering *linger, uint64_t now_ms);

#endif
