/* damage.h - what a disk does to a machine: bits flip in the log or in the store, or the
 * log ends too early. It must be found. Where the store has the entry it costs nothing. A
 * running node asks to be removed, and one that cannot start gives up what it has: both
 * come back as a new life. */
#ifndef POSTOFFICE_TESTS_SIM_DAMAGE_H
#define POSTOFFICE_TESTS_SIM_DAMAGE_H

#include "base/error.h"
#include "raft/entry.h"

#include <stdbool.h>

struct node;

enum damage {
    DAMAGE_NONE,
    DAMAGE_LOG,
    DAMAGE_SHORT_LOG,
    DAMAGE_STORE,
    DAMAGE_RARE, /* In a record of the store that only a scrub, or a copy, reads. */
};

/* The process is down. Nothing happens when there is nothing to damage. */
void damage_node(struct node *node);
/* In an entry that the store has, so that it costs nothing; whoever is there. */
void damage_old_entry(struct node *node);
/* In an entry from `first` to `last`. Returns false if it has hit none. */
bool damage_log_between(struct node *node, uint64_t first, uint64_t last);
bool damage_is_in(const struct entry *entry);
/* Now and then: a running node that finds damage asks to be removed. */
void damage_scrub(struct node *node);
/* It was removed for that: begins anew. */
void damage_leave(struct node *node);

/* At its start, as the log's recovery reads all: gives the state up if need be. */
void damage_look_at_log(struct node *node);
/* Reads the whole store, as a node does now and then. */
void damage_look_at_store(struct node *node);
/* Something could not be read or applied: a violation, unless it is damage. */
void damage_met(struct node *node, const struct error *error);

#endif
