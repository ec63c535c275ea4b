/* member_state.h - where this node stands with its cluster.
 *
 * ARCHITECTURE.md has the diagram of these states.
 *
 * There is one way into a running cluster. A node that is JOINING, BEHIND or DAMAGED asks a member
 * (join.h), and the leader tells it what it is. An ACTIVE node asks in the same way if its address
 * has changed or it hears no leader. A new member is ACTIVE as a learner, until the leader makes it
 * a voter; the log's configuration says which (membership.h). */
#ifndef POSTOFFICE_RAFT_MEMBER_STATE_H
#define POSTOFFICE_RAFT_MEMBER_STATE_H

#include <stdbool.h>

enum member_state {
    /* The node has no log. */
    MEMBER_BOOTSTRAPPING, /* Waits for the other initial members (bootstrap.h). */
    MEMBER_CREATING,      /* All have agreed; a worker thread creates or opens the log. */
    MEMBER_JOINING,       /* Asks to be added, and fetches a snapshot. */
    MEMBER_REMOVED,       /* Waits for an invitation. */
    /* Has a cluster of its own, but --initial-cluster names others. It opens its log once they
     * are all reached and empty: otherwise two clusters could serve side by side. A
     * restored or recovered node waits here by the rule of cluster_rivals.c. */
    MEMBER_GROWING,
    /* The node has a log. */
    MEMBER_ACTIVE,
    MEMBER_DAMAGED, /* Asks to be removed, in order to join again empty. */
    MEMBER_BEHIND,  /* Lacks entries that no log has any more: fetches a snapshot. */
};

static inline bool member_has_log(enum member_state state)
{
    return state >= MEMBER_ACTIVE;
}

#endif
