/* clock_watch.h - decides whether this node's wall clock can be trusted.
 *
 * A leader with a wrong clock would release scheduled messages early and remove messages that are
 * not old. Nothing is released and nothing expires while the clock
 *
 *     is more than five seconds from the median of the voters' clocks, ours included, or
 *     is that far ahead of the only other voter that is up, or
 *     has jumped ahead, and the log's clock is held (src/replication/log_clock.h).
 *
 * Delivery goes on: it does not depend on the wall clock. Thread: the loop. */
#ifndef POSTOFFICE_LEADER_CLOCK_WATCH_H
#define POSTOFFICE_LEADER_CLOCK_WATCH_H

#include "src/delivery/scheduler/leadership.h"
#include "src/replication/gateway.h"
#include "src/replication/proposer.h"

struct clock_watch {
    uv_timer_t timer;
    struct cluster *cluster;
    const struct gateway *gateway;
    struct leadership *leadership;
    struct proposer *proposer;
    const struct catalog *catalog;
    uint32_t node_id;
    enum clock_verdict verdict;
    uint64_t started_ms;
    bool held;
    int64_t ahead_ms; /* Voters' median minus our clock. */
};

/* The caller sets the borrowed parts first. */
void clock_watch_start(struct clock_watch *watch, uv_loop_t *loop);
/* Looks at the clock now, not only within a second. Call it when this node begins to lead. */
void clock_watch_check(struct clock_watch *watch);
void clock_watch_close(struct clock_watch *watch);

#endif
