/* warnings.h - the warnings and refusals that the API would give for the options in a plan.
 *
 * The API's own code finds them here. A node could not, since the plan may first create or change the
 * topic. No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_WARNINGS_H
#define POSTOFFICE_DEFINITIONS_WARNINGS_H

#include "plan.h"

/* Returns why the node would refuse an option of this change as one that can never work, or NULL.
 * The caller frees the text. The change must have an `entry`. */
char *warnings_futility(const struct plan *plan, const struct change *change);

/* Returns a new object with the member "warnings" that the response to this change would
 * have, if any. The change must have an `entry`. `session` is the response to GET
 * /api/session, or NULL. */
json_t *warnings_of_change(const struct plan *plan, const struct change *change,
                           const json_t *session);

#endif
