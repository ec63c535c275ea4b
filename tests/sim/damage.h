/* damage.h - disk corruption: bits flip in the log or the store, or the log loses its end. The node
 * must detect it. It is harmless where the store has the entry. A running node asks to be removed,
 * and one that cannot start gives up its state; both return as a new incarnation. */
#ifndef POSTOFFICE_TESTS_SIM_DAMAGE_H
#define POSTOFFICE_TESTS_SIM_DAMAGE_H

#include "base/error.h"
#include "raft/core/entry.h"

struct node;

enum damage {
    DAMAGE_NONE,
    DAMAGE_LOG,
    DAMAGE_SHORT_LOG,
    DAMAGE_STORE,
    DAMAGE_RARE, /* In a record of the store that only a scrub, or a copy, reads. */
};

/* Damages a node that is down, if it has anything to damage. */
void damage_node(struct node *node);
/* Damages an entry that the store has, which must be harmless whichever nodes are up. */
void damage_old_entry(struct node *node);
/* Damages an entry from `first` to `last`. Returns false if it has hit none. */
bool damage_log_between(struct node *node, uint64_t first, uint64_t last);
bool damage_is_in(const struct entry *entry);
/* Call it periodically: a running node that finds damage asks to be removed. */
void damage_scrub(struct node *node);
/* Restarts a node empty after it was removed for its damage. */
void damage_leave(struct node *node);

/* Checks the log at the start, as recovery does, and gives the state up if necessary. */
void damage_check_log(struct node *node);
/* Reads the whole store, as the scrubber does. */
void damage_check_store(struct node *node);
/* Reports a failed read or apply. That is a violation unless the node was damaged. */
void damage_met(struct node *node, const struct error *error);

#endif
