/* linger.h - decides how long an idle https connection stays open and is reused; without I/O.
 *
 * Most hosts announce no timeout, and wait for a minute or more. So a connection "lingers" beyond the
 * time of keep_alive.h, which shows how long its host waits without risking a request. It is reused
 * only if a connection to that host has stayed open KEEP_ALIVE_MARGIN_MS longer. An earlier close
 * lowers that mark.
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
    LINGER_MS = 52 * 1000,    /* Many load balancers close after 60 s. */
    LINGER_PROBE_SECONDS = 5, /* Between TCP keep-alives, which show that the path is there. */
    /* A server that leaves a new connection waiting for so long may have no place for it. */
    LINGER_CONNECT_MS = 1500,
    LINGER_ACCEPTING_MS = 1000, /* But it is only busy if it has taken another one so lately. */
    LINGER_PAUSE_MS = 3600 * 1000,
};

/* Of a host and port; zeroed at first. Private. */
struct lingering {
    uint64_t mark_ms;
    uint64_t from_ms; /* Connections that became idle earlier do not linger. */
};

/* Returns whether a connection may stay open. */
bool linger_keeps(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Returns whether it may carry a request. */
bool linger_allows(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);

/* Notes that an idle connection was still open at `seen_ms`. */
void linger_note_open(struct lingering *linger, uint64_t since_ms, uint64_t seen_ms);
/* Notes that the host has closed one. */
void linger_note_closed(struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Lets none of the connections linger that are idle now. They may lead to a pod that has failed. */
void linger_note_failure(struct lingering *linger, uint64_t now_ms);
/* Lets no connection linger for LINGER_PAUSE_MS, because one has lost a request or was in the way. */
void linger_pause(struct lingering *linger, uint64_t now_ms);

#endif
