/* gateway.h - requests between nodes that do not go through the log: client requests forwarded to
 * the leader, status reports, and what inboxes have answered.
 *
 * All are member requests (raft/cluster/cluster.h); the first byte of the body is the kind. Thread: the
 * loop. */
#ifndef POSTOFFICE_STATE_GATEWAY_H
#define POSTOFFICE_STATE_GATEWAY_H

#include "http/server/server.h"
#include "peers.h"
#include "raft/cluster/cluster.h"

struct gateway;

/* Fills the report of this node. */
typedef void (*gateway_report)(void *context, struct peer_report *ret_report);

struct gateway *gateway_new(uv_loop_t *loop, uint32_t node_id, gateway_report report,
                            void *context);
/* Set once, before the loop runs. */
void gateway_attach(struct gateway *gateway, struct cluster *cluster, struct http_server *http);
/* Stops sending, and ignores incoming requests from now on. */
void gateway_detach(struct gateway *gateway);

/* Returns whether another node is known to lead. */
bool gateway_leader_is_elsewhere(const struct gateway *gateway);
/* Sends an encoded request to the leader. http gets the result by its ticket, in a later turn of
 * the loop. */
void gateway_forward(struct gateway *gateway, uint64_t ticket, struct slice request);
/* Handles a request from another member (cluster_callbacks.requested). */
void gateway_requested(struct gateway *gateway, const struct cluster_call *asked);

const struct peers *gateway_peers(const struct gateway *gateway);

/* Frees the gateway, then calls closed(). The cluster must be closed. */
void gateway_close(struct gateway *gateway, void (*closed)(void *context), void *context);

#endif
