/* bootstrap.h - how the initial members agree to create a cluster. No I/O.
 *
 *     each empty node:    message {list, nonce} to all the others
 *     all nonces known:   log id = hash(list, nonces)  --> create the log
 *
 * An empty node with a list of initial members writes a random nonce to its vote file. It sends the
 * nonce only once it is connected to all the others. So a node that has received all nonces knows
 * that the others have them too. It then creates its log, with an id computed from the nonces. All
 * nodes thus get the same id, and none starts before all have said that they are empty. A wrong
 * address is noticed before anything is stored, and can still be corrected.
 *
 * A node that has created its log sends the log id with its nonce. A slower node computes the id
 * from all nonces, including its own, and creates its log only if the two ids match. This keeps out
 * a node that has lost its volume. Its nonce is new, so it can never start again under a Raft id
 * that has already voted.
 *
 * The log id identifies the cluster: segments, vote file and handshakes carry it. Thread: the
 * loop. */
#ifndef POSTOFFICE_RAFT_BOOTSTRAP_H
#define POSTOFFICE_RAFT_BOOTSTRAP_H

#include "base/bounds.h"
#include "base/error.h"
#include "raft/cluster/cluster.h"

enum { BOOTSTRAP_MESSAGE_BYTES = 25 };

struct bootstrap {
    /* The hash of the list of initial members. Nodes compare it to check that they have the same
     * list. A node that already had a log sends 0, which matches any list. */
    uint64_t list;
    uint64_t log_id; /* The id of this node's log; 0: it has no log yet. */
    uint32_t node_id;
    unsigned count;
    struct bootstrap_member {
        uint32_t node_id;
        uint64_t nonce; /* The member's random nonce; 0: not received yet. */
        uint64_t log_id;
        bool reached;       /* This node has reached the member at its listed address. */
        bool has_log;       /* The member's handshake says that it has a log. */
    } members[BOUND_PEERS]; /* The initial members, sorted by node id. */
};

/* Initialises the state of a node that waits for the others. `members` are those of
 * cluster_options, in any order. */
void bootstrap_init(struct bootstrap *bootstrap, uint32_t node_id, uint64_t nonce,
                    const struct cluster_address *members, size_t count);
/* Initialises the state of a node that already has a log. */
void bootstrap_init_done(struct bootstrap *bootstrap, uint32_t node_id, uint64_t nonce,
                         uint64_t log_id);

/* Encodes this node's message to the others. */
void bootstrap_encode(const struct bootstrap *bootstrap, uint8_t message[BOOTSTRAP_MESSAGE_BYTES]);

/* Records whether a peer is connected, and whether it has a log. Ignores nodes that the list does
 * not name. */
void bootstrap_set_peer(struct bootstrap *bootstrap, uint32_t node_id, bool reached, bool has_log);

/* Handles a peer's bootstrap message. Sets *ret_log_id to the id for the new log, or to 0 while a
 * member is still missing. Errors:
 *     ERR_CONFLICT  the peer has another list of members, or a cluster of its own
 *     ERR_STALE     this node has lost its data since the cluster was created, and must join it
 *     ERR_CORRUPT, ERR_VERSION */
int bootstrap_receive(struct bootstrap *bootstrap, uint32_t node_id, struct slice message,
                      uint64_t *ret_log_id, struct error *error);

/* Describes which member is missing, and why. Returns false if none is. */
bool bootstrap_describe_wait(const struct bootstrap *bootstrap, struct error *ret);

/* Returns whether the message's sender has no log yet, and so needs an answer. */
bool bootstrap_sender_waits(struct slice message);

#endif
