/* clock_watch.h - compares this node's clock with those of the other voters.
 *
 * A leader with a wrong clock would release scheduled messages early and remove messages that are
 * not old:
 *
 *     peer reports --> median of the voters' clocks, ours included
 *                 --> more than five seconds from ours: nothing is released,
 *                     nothing expires, until the clocks agree again
 *
 * Delivery goes on: it does not depend on the wall clock. Thread: the loop. */
#ifndef POSTOFFICE_LEADER_CLOCK_WATCH_H
#define POSTOFFICE_LEADER_CLOCK_WATCH_H

#include "src/delivery/leadership.h"
#include "src/state/gateway.h"

struct clock_watch {
    uv_timer_t timer;
    struct cluster *cluster;
    const struct gateway *gateway;
    struct leadership *leadership;
    uint32_t node_id;
    int64_t ahead_ms; /* Voters' median minus our clock. */
};

/* The caller sets the borrowed parts first. */
void clock_watch_start(struct clock_watch *watch, uv_loop_t *loop);
void clock_watch_close(struct clock_watch *watch);

#endif
