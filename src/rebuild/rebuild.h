/* rebuild.h - gets this node a state from another member: it is empty, too far
 * behind, or what it had is damaged.
 *
 *     timer: does the cluster say that this node has to ask? (cluster_seeks())
 *       --> thread: asks one member after the other; loads the state beside the
 *           present one --> the node ends in order --> rebuild_install()
 *       --> the process begins anew with that state
 *
 * A copy that breaks off begins again. Thread: the loop, except where noted. */
#ifndef POSTOFFICE_REBUILD_REBUILD_H
#define POSTOFFICE_REBUILD_REBUILD_H

#include "raft/cluster.h"
#include "src/access/session.h"
#include "src/home/members_file.h"
#include "src/rebuild/join_url.h"
#include "src/rebuild/state_giver.h"

#include <uv.h>

struct rebuild;

struct rebuild_parts {
    uv_loop_t *loop;
    struct cluster *cluster;
    const struct data_dir *dir;
    uint32_t node_id;
    uint64_t map_bytes; /* Of the store. */
    /* Whom to ask, besides the members that the cluster knows. */
    const struct address_file *known;
    struct join_url join;
    const struct session_keys *keys; /* For the API behind that URL. */
    bool
        rejoin; /* A node that was removed before this start joins as an empty one. */
    /* The cluster goes on without this node. Returns whether the node begins anew as an
     * empty one: because of damage, or since it shall `rejoin`. */
    bool (*removed)(void *context, bool rejoin);
    /* The process has to begin anew: with another state, or since this node is a
     * member no more. Called once. */
    void (*restart)(void *context);
    void *context;
};

struct rebuild *rebuild_new(const struct rebuild_parts *parts);

struct rebuild_status {
    bool active;        /* This node waits for a state, or to be taken in. */
    bool refused;       /* The cluster does not take it in. */
    const char *reason; /* Words, until the loop goes on; NULL: none. */
    struct state_progress progress; /* about 0: nothing comes yet. */
};
struct rebuild_status rebuild_status(const struct rebuild *rebuild);

/* A leader has invited this node. */
void rebuild_invited(struct rebuild *rebuild, const char *address);

/* Breaks off what is under way and waits for the thread. */
void rebuild_stop(struct rebuild *rebuild);
/* After the cluster has closed: makes what was copied the state of the next start.
 * Nothing was copied: nothing happens. */
int rebuild_install(struct rebuild *rebuild, struct error *error);
void rebuild_close(struct rebuild *rebuild, void (*closed)(void *context),
                   void *context);

/* Tells who could give this node a state: nobody, if it is the only voter. Returns false
 * while the node has no log that names the members. */
bool rebuild_members(const struct cluster *cluster, uint32_t node_id,
                     struct members_file *ret);

#endif
