/* handshake_share.h - limits the loop's time that a publisher's TLS handshakes take; without I/O.
 *
 * A handshake takes up to a millisecond of CPU, or ten with a client certificate, and a target that
 * keeps no connection needs one for each message. Each publisher has a token bucket. While the loop is
 * busy with other requests (base/turn.h), that fills at a quarter of real time, and more than two
 * publishers that wait divide a half. Otherwise they divide all of it. Costs are real time
 * too, not CPU time, so that the share also holds when the loop gets only a part of a core.
 *
 * A request waits before it connects, so that no time-out runs at either end. The cost is known only
 * afterwards: an estimate is taken at the beginning, and corrected at the end.
 * Times are microseconds that never run back. Thread: one at a time. */
#ifndef POSTOFFICE_TARGETS_HANDSHAKE_SHARE_H
#define POSTOFFICE_TARGETS_HANDSHAKE_SHARE_H

#include "base/list.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    HANDSHAKE_ESTIMATE_US_MIN = 1000,
    HANDSHAKE_COST_US_MAX = 250 * 1000, /* Beyond this, the process has stood still. */
    HANDSHAKE_BURST_US = 20 * 1000,     /* The default max_in_flight connects without a wait. */
};

/* A request embeds it, zeroed at first. */
struct tls_handshake {
    enum { TLS_HANDSHAKE_NONE, TLS_HANDSHAKE_WAITING, TLS_HANDSHAKE_RUNNING } state;

    /* Private. */
    int64_t taken_us;
    TAILQ_ENTRY(tls_handshake) link;
};

/* Private. */
struct handshake_share {
    uint32_t *waiting_shares;
    int64_t balance_us;
    int64_t estimate_us;
    uint64_t filled_us; /* When the balance was last brought up to date. */
    uint64_t busy_us;   /* For how long the loop counted as busy from then on. */
    TAILQ_HEAD(, tls_handshake) waiting;
};

/* The shares of all publishers use one counter, which begins at 0. */
void handshake_share_init(struct handshake_share *share, uint32_t *waiting_shares);

/* Returns whether the handshake may run. Otherwise it waits, behind those that came earlier. */
bool handshake_share_begin(struct handshake_share *share, struct tls_handshake *handshake,
                           uint64_t now_us);
/* Ends a handshake that runs or waits. */
void handshake_share_end(struct handshake_share *share, struct tls_handshake *handshake,
                         uint64_t cost_us, uint64_t now_us);
/* Returns the first one that waits, and when it should try to begin again; or NULL. Both functions
 * above change that. */
struct tls_handshake *handshake_share_next(const struct handshake_share *share,
                                           uint64_t *ret_at_us);

#endif
