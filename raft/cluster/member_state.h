/* member_state.h - where this node stands with its cluster.
 *
 * ARCHITECTURE.md has the diagram of these states.
 *
 * There is one way into a running cluster. A node that is JOINING, BEHIND or DAMAGED asks a member
 * (join.h), and the leader decides on its membership. An ACTIVE node asks in the same way if its
 * address has changed or it hears no leader. A new member is ACTIVE as a learner, until the leader
 * makes it a voter; the log's configuration says which (membership.h). */
#ifndef POSTOFFICE_RAFT_MEMBER_STATE_H
#define POSTOFFICE_RAFT_MEMBER_STATE_H

#include <stdbool.h>

enum member_state {
    /* States in which the node has no open log: */
    MEMBER_BOOTSTRAPPING, /* The node waits for the other initial members (bootstrap.h). */
    /* All initial members have agreed, and a worker thread creates or opens the log. */
    MEMBER_CREATING,
    MEMBER_JOINING, /* The node asks to be added, and fetches a snapshot. */
    MEMBER_REMOVED, /* The node was removed from the cluster, and waits to be invited again. */
    /* The node has a cluster of its own, but --initial-cluster names other nodes. It opens its log
     * only once it has reached them all and found them empty, because otherwise two clusters could
     * serve side by side.
     *
     * A restored or recovered node also waits in this state, as long as a listed node has a cluster
     * that would serve beside its own (cluster_rivals.c). */
    MEMBER_GROWING,
    /* States in which the node has a log: */
    MEMBER_ACTIVE,
    /* The node's state is damaged. It asks to be removed, so that it can join again as an empty
     * node. */
    MEMBER_DAMAGED,
    /* The node lacks entries that the others have deleted from their logs, and fetches a
     * snapshot. */
    MEMBER_BEHIND,
};

static inline bool member_has_log(enum member_state state)
{
    return state >= MEMBER_ACTIVE;
}

#endif
