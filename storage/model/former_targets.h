/* former_targets.h - the targets that a publisher had before its present one.
 *
 * A delivery that succeeds at once stores only its time, so that time tells where it went. The list
 * is a text list of times and targets in turn, oldest first; each time is when that target ended.
 * Targets are kept as they were shown. Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_FORMER_TARGETS_H
#define POSTOFFICE_STORAGE_MODEL_FORMER_TARGETS_H

#include "base/memory.h"
#include "model.h"

/* Returns the list after a change of the options at this time. It keeps BOUND_FORMER_TARGETS, and
 * masks them all once the target is a secret. */
struct slice former_targets_change(struct slice list, const struct publisher_options *old,
                                   const struct publisher_options *new, bool moves, uint64_t now_ms,
                                   struct arena *arena);
/* Removes the oldest one from the list. Returns false at its end. */
bool former_targets_next(struct slice *list, uint64_t *ret_until_ms, struct slice *ret_target);
/* Returns false if the publisher had its present target at this time. Otherwise *ret_target borrows
 * from the list; empty: it is forgotten. */
bool former_targets_find(struct slice list, uint64_t at_ms, struct slice *ret_target);

#endif
