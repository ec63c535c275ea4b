/* former_targets.h - the targets that a publisher had before its present one.
 *
 * A delivery that succeeds at once does not store its target. Its time and this list tell where it
 * went. The list is a text list of pairs, oldest first: the time at which a target was replaced,
 * and that target as the API showed it. Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_FORMER_TARGETS_H
#define POSTOFFICE_STORAGE_MODEL_FORMER_TARGETS_H

#include "base/memory.h"
#include "model.h"

/* Returns the list after a change of the options at `now_ms`. If `moves` is set, the old target is
 * added. The list keeps the last BOUND_FORMER_TARGETS targets. All are masked once the publisher's
 * target is secret. */
struct slice former_targets_change(struct slice list, const struct publisher_options *old,
                                   const struct publisher_options *new, bool moves, uint64_t now_ms,
                                   struct arena *arena);
/* Takes the oldest entry off the list. Returns false if the list is empty. */
bool former_targets_next(struct slice *list, uint64_t *ret_until_ms, struct slice *ret_target);
/* Finds the target that the publisher had at `at_ms`. Returns false if that is its present one.
 * *ret_target borrows from the list, and is empty if that target has been forgotten. */
bool former_targets_find(struct slice list, uint64_t at_ms, struct slice *ret_target);

#endif
