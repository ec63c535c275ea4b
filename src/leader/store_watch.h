/* store_watch.h - transfers leadership away from a leader whose store hangs.
 *
 * Nobody can acknowledge entries that are committed but cannot be applied here, as long as this
 * node leads. The transfer does not drain first, because no delivery could be recorded either:
 * deliveries in flight are in doubt at the next leader. If all stores are slow at the same entry, a
 * transfer would gain nothing, so the successor must have applied more. Thread: the loop. */
#ifndef POSTOFFICE_LEADER_STORE_WATCH_H
#define POSTOFFICE_LEADER_STORE_WATCH_H

#include "base/stall.h"
#include "raft/cluster/cluster.h"
#include "src/replication/peers.h"
#include "storage/query/catalog.h"

#include <uv.h>

struct store_watch {
    uv_timer_t timer;
    struct cluster *cluster;
    const struct peers *peers;
    const struct catalog *catalog;
    /* Entries at the store's writer: the caller adds and takes them. */
    struct stall entries;
};

/* Borrows all until the watch is closed. */
void store_watch_start(struct store_watch *watch, uv_loop_t *loop, struct cluster *cluster,
                       const struct peers *peers, const struct catalog *catalog,
                       uint32_t election_timeout_ms);
void store_watch_close(struct store_watch *watch);
/* Returns the voter that has applied most, if that is more than this node has; else 0. */
uint32_t store_watch_successor(const struct store_watch *watch, uint64_t now_ms);

#endif
