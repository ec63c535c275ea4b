/* reuse.h - learns whether a target's connections can carry a second request; without I/O.
 *
 * Some receivers close after each response without saying so. A request that goes out before the
 * close has arrived is in doubt. So when reused connections break, each request gets a new one.
 *
 * A restart of the receiver looks the same. So now and then a connection is left open after its
 * response, as a probe. If the receiver leaves it open too, connections are reused again. No message
 * is risked to find that out.
 * Times are milliseconds that never run back. Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_REUSE_H
#define POSTOFFICE_TARGETS_REUSE_H

#include <stdint.h>

enum {
    /* A target that has answered on a reused connection may break this many in a row before
     * reuse is switched off. */
    REUSE_BREAKS_ALLOWED = 2,
    /* How long a probe's connection must stay open. It is less than the idle time for
     * `Keep-Alive: timeout=1` (keep_alive.h). */
    REUSE_PROBE_MS = 400,
    REUSE_BACKOFF_MS_MAX = 10 * 60 * 1000, /* The longest time between two probes. */
};

/* A zeroed struct allows reuse. */
struct reuse {
    bool is_off;

    /* Private. */
    uint8_t breaks_left;
    uint32_t backoff_ms;
    uint64_t probe_at_ms;
};

/* These note what has become of a request on a reused connection. */
void reuse_answered(struct reuse *reuse);
void reuse_broke(struct reuse *reuse);

bool reuse_wants_probe(const struct reuse *reuse, uint64_t now_ms);
/* Begins a probe, and returns when to check whether its connection is still open. */
uint64_t reuse_begin_probe(struct reuse *reuse, uint64_t now_ms);
/* Notes that the probe's connection was still open. */
void reuse_probe_passed(struct reuse *reuse);

#endif
