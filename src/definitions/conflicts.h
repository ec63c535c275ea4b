/* conflicts.h - orders the changes of publishers so that each finds its name and target free.
 *
 * A publisher that has the name or target that a change needs is its *holder*. The change waits for
 * the holder's own change, and is refused if there is none or that cannot come first.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_CONFLICTS_H
#define POSTOFFICE_DEFINITIONS_CONFLICTS_H

#include "plan.h"

/* Sets each change's `holders`, its `step`, which is at least `first_step`, and its
 * `refusal` if it cannot be made. `publishers` has the rows of the API's list. `pruned`
 * maps keys to those rows that will be deleted, whose names count as free; it may be NULL.
 * Returns the last step. */
unsigned conflicts_resolve(struct change *changes, size_t count, const json_t *publishers,
                           const json_t *pruned, unsigned first_step);

/* Refuses a change, because the change of one of its holders cannot be made before it. */
void conflicts_refuse_behind(struct change *change, enum holding what);

/* Returns advice for an entry whose target is taken, or NULL if the entry has no path_template. */
const char *conflicts_advise_on_target(const struct definition *entry);

#endif
