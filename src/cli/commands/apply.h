/* apply.h - the part that `postoffice apply` and `postoffice export` share. Thread: main. */
#ifndef POSTOFFICE_CLI_APPLY_H
#define POSTOFFICE_CLI_APPLY_H

#include "src/cli/client/client_pool.h"
#include "src/definitions/run.h"

/* Sends all requests of the run's current phase. Returns the exit status. */
int apply_run_phase(struct definitions_run *run, struct client_pool *pool,
                    const struct invocation *invocation);

/* The following functions, in apply_warnings.c, print to standard error. This one prints
 * the warnings of an answer. `change` is NULL if the request has read a list. */
void apply_warn_of_answer(const struct invocation *invocation, const struct change *change,
                          const struct answer *answer);
/* Prints the warnings that the node would give for the plan's changes. */
void apply_warn_of_plan(const struct invocation *invocation, const struct plan *plan);
/* Asks the node whether its own definitions file would undo any of the changes, and warns if so. */
void apply_warn_of_defined(const struct invocation *invocation, const struct plan *plan,
                           struct client_pool *pool);
/* Previews the entries whose filter or templates are new, and warns of those that select nothing or
 * fail. */
void apply_warn_of_previews(const struct invocation *invocation, const struct definitions_run *run);
/* Names each credential of the file that cannot be read, or that differs and is not sent. */
void apply_warn_of_credentials(const struct definitions_run *run, struct client_pool *pool);

#endif
