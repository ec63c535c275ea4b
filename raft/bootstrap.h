/* bootstrap.h - how the first members of a cluster agree to begin it. No I/O.
 *
 *     each, empty:   statement {list, nonce} to all the others
 *     all nonces known:  log id = hash(list, nonces)  --> found the log
 *
 * A node that has an empty directory and a list of first members writes a
 * random nonce to its vote file and tells it to the others, as soon as it reaches all of
 * them: so whoever has all nonces knows that the others have them, too. Once it knows the
 * nonce of each, and has reached each at its address in the list, it founds its
 * log under an id made of all nonces; so all come to the same id, and none
 * begins before all have answered that they are empty. An address that nobody
 * can dial would leave its member out for good: it is found out before anything
 * is stored, and can be corrected. Who has founded tells its log id with its
 * nonce: a node that was slower follows only if that id is what the nonces
 * give, its own among them. A node that has lost its volume has a new nonce, so
 * it can never found a second time under an id that has voted; its words say
 * so.
 *
 * The log id stands for the cluster: segments, vote file and handshakes carry
 * it.
 * Thread: the loop. */
#ifndef POSTOFFICE_RAFT_BOOTSTRAP_H
#define POSTOFFICE_RAFT_BOOTSTRAP_H

#include "base/bounds.h"
#include "base/error.h"
#include "raft/cluster.h"

enum { BOOTSTRAP_MESSAGE_BYTES = 25 };

struct bootstrap {
    uint64_t list;   /* Hash of the first members; 0: not looked at. */
    uint64_t log_id; /* 0: has not founded. */
    uint32_t node_id;
    unsigned count;
    struct bootstrap_member {
        uint32_t node_id;
        uint64_t nonce; /* 0: has not spoken. */
        uint64_t log_id;
        bool reached;       /* At its address in the list. */
        bool has_log;       /* It has a log, as its handshake says. */
    } members[BOUND_PEERS]; /* By node id. */
};

/* A node that waits. `members` are those of cluster_options, in any order. */
void bootstrap_init(struct bootstrap *bootstrap, uint32_t node_id,
                    uint64_t nonce, const struct cluster_address *members,
                    size_t count);
/* A node that has a log. */
void bootstrap_init_done(struct bootstrap *bootstrap, uint32_t node_id,
                         uint64_t nonce, uint64_t log_id);

/* What it tells the others. */
void bootstrap_encode(const struct bootstrap *bootstrap,
                      uint8_t message[BOOTSTRAP_MESSAGE_BYTES]);

/* Notes whether another one can be dialed now, and whether it has a log. Nodes
 * that the list does not name are ignored. */
void bootstrap_set_peer(struct bootstrap *bootstrap, uint32_t node_id,
                        bool reached, bool has_log);

/* What another one tells. 0: noted; *ret_log_id is the id to found under, or 0
 * while somebody has not spoken or was not reached. Errors, with words:
 * ERR_CORRUPT, ERR_VERSION, ERR_CONFLICT (it has another list, or a cluster of
 * its own), ERR_STALE (the cluster was founded with an earlier state of this node,
 * which now can only join). */
int bootstrap_receive(struct bootstrap *bootstrap, uint32_t node_id,
                      struct slice message, uint64_t *ret_log_id,
                      struct error *error);

/* Says in words whom a node still waits for, and why; false: for nobody. */
bool bootstrap_describe_wait(const struct bootstrap *bootstrap,
                             struct error *ret);

/* Whether such a statement asks for an answer: it comes from one who waits. */
bool bootstrap_sender_waits(struct slice message);

#endif
