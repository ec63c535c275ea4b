/* rebuild.h - asks a member for this node's place in the cluster, and acts on the answer
 * (raft/cluster/member_state.h).
 *
 *     cluster_join_request() --> snapshot_fetch.h --> a snapshot, or "removed"
 *         --> restart() --> the cluster closes --> rebuild_finish() --> a new process
 *
 * After any other answer the node asks again later. Thread: the loop. */
#ifndef POSTOFFICE_REBUILD_REBUILD_H
#define POSTOFFICE_REBUILD_REBUILD_H

#include "raft/cluster/cluster.h"
#include "src/access/session.h"
#include "src/datadir/members_file.h"
#include "src/join/join_url.h"
#include "src/join/snapshot_sender.h"

#include <uv.h>

struct rebuild;

struct rebuild_parts {
    uv_loop_t *loop;
    struct cluster *cluster;
    const struct data_dir *dir;
    uint32_t node_id;
    uint64_t map_bytes;               /* The size of the store's memory map. */
    const struct address_file *known; /* The addresses to ask besides those of the log's members. */
    struct join_url join;
    const struct session_keys *keys; /* The keys for a token to the API at `join`. */
    bool rejoin; /* A node that was removed before this start joins again, empty. */
    /* Called when the node was removed. Returns whether it has given up its state in order
     * to join again, which it does if the state is corrupt or `rejoin` is set. */
    bool (*removed)(void *context, bool rejoin);
    /* Called once, when the process has to restart. */
    void (*restart)(void *context);
    void *context;
};

struct rebuild *rebuild_new(const struct rebuild_parts *parts);

struct rebuild_status {
    bool active;        /* This node waits to be admitted, or for a snapshot. */
    bool refused;       /* The leader does not admit this node. */
    const char *reason; /* The reason, valid for this turn of the loop; may be NULL. */
    struct state_progress progress;
};
struct rebuild_status rebuild_status(const struct rebuild *rebuild);

/* Notes that a member may be at this address. If the address is new, asks there at once. */
void rebuild_hint(struct rebuild *rebuild, const char *address);

/* Interrupts a fetch and waits for its thread. Call it just before cluster_close(). */
void rebuild_stop(struct rebuild *rebuild);
/* Records the answer that caused restart() for the next start. The cluster must be closed. */
int rebuild_finish(struct rebuild *rebuild, struct error *error);
void rebuild_close(struct rebuild *rebuild);

/* Adds the addresses of the other members in the log. */
void rebuild_add_members(const struct cluster *cluster, uint32_t node_id, struct address_file *to);
/* Lists who could send this node a snapshot: nobody, if it is the only voter. Returns false while
 * the node has no log. */
bool rebuild_members(const struct cluster *cluster, uint32_t node_id, struct members_file *ret);

#endif
