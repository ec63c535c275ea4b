/* snapshot_sender.h - sends snapshots of this node's store to members that join or are rebuilt.
 *
 *     snapshot_sender_start() --> thread: opens a view of the store --> loop: encodes the
 *         log's metadata at that index --> thread: streams the view --> loop: joins the thread
 *
 * Each snapshot has its own thread. The log entries after the snapshot are kept while it is
 * sent, and for a while after a success, because the member needs them next. A slow
 * receiver keeps old pages of the store from being reused, and is disconnected before that
 * makes the store too large. Thread: the loop. */
#ifndef POSTOFFICE_REBUILD_SNAPSHOT_SENDER_H
#define POSTOFFICE_REBUILD_SNAPSHOT_SENDER_H

#include "raft/cluster/cluster.h"
#include "src/replication/peers.h"
#include "src/replication/watermarks.h"

#include <uv.h>

struct snapshot_sender;

struct snapshot_sender_parts {
    uv_loop_t *loop;
    struct store *store;
    struct writer *writer;
    struct cluster *cluster;
    struct watermarks watermarks;
};

struct snapshot_sender *snapshot_sender_new(const struct snapshot_sender_parts *parts);

/* Sends the store as of entry `index` or later. The store's writer must have been given
 * that entry. Takes ownership of `wire`. */
void snapshot_sender_start(struct snapshot_sender *sender, uint32_t node_id, struct wire *wire,
                           uint64_t index);

/* Lists the snapshots in progress. Returns how many, at most `capacity`. */
unsigned snapshot_sender_progress(const struct snapshot_sender *sender, struct state_progress *ret,
                                  unsigned capacity);

/* Interrupts all snapshots and joins their threads. The writer and the cluster must still exist. */
void snapshot_sender_stop(struct snapshot_sender *sender);
void snapshot_sender_close(struct snapshot_sender *sender);

#endif
