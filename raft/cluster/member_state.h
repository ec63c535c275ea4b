/* member_state.h - the states of this node's membership in its cluster.
 *
 * ARCHITECTURE.md has the diagram of these states.
 *
 * A node always enters a running cluster in the same way: it sends a join request to a member
 * (join.h), and the leader decides. A node does this while it is JOINING, BEHIND or DAMAGED. An
 * ACTIVE node does it too if its address has changed, or if it hears no leader.
 *
 * ACTIVE covers both learners and voters. A new member is a learner until the leader makes it a
 * voter. The configuration in the log says which of the two it is (membership.h). */
#ifndef POSTOFFICE_RAFT_MEMBER_STATE_H
#define POSTOFFICE_RAFT_MEMBER_STATE_H

enum member_state {
    /* States in which the node has no open log: */
    MEMBER_BOOTSTRAPPING, /* The node waits for the other initial members (bootstrap.h). */
    /* All initial members have agreed, and a worker thread creates or opens the log. */
    MEMBER_CREATING,
    MEMBER_JOINING, /* The node asks to be added, and fetches a snapshot. */
    MEMBER_REMOVED, /* The node was removed from the cluster, and waits to be invited again. */
    /* The node has a cluster of its own, but --initial-cluster names other nodes too. It keeps its
     * log closed until it has reached all those nodes and found them empty. Otherwise two clusters
     * could serve at the same time.
     *
     * A restored or recovered node also waits in this state, while one of the listed nodes belongs
     * to such a second cluster (cluster_rivals.c). */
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
