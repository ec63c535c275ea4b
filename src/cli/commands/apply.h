/* apply.h - the part that `postoffice apply` and `postoffice export` share. Thread: main. */
#ifndef POSTOFFICE_CLI_APPLY_H
#define POSTOFFICE_CLI_APPLY_H

#include "src/cli/client/client_pool.h"
#include "src/definitions/run.h"

/* Sends all requests of the run's current phase. Returns the exit status. */
int apply_run_phase(struct definitions_run *run, struct client_pool *pool,
                    const struct invocation *invocation);

/* apply_warnings.c. These print to standard error. `change` is NULL for the answer with a list. */
void apply_warn_of_answer(const struct invocation *invocation, const struct change *change,
                          const struct answer *answer);
/* Prints the warnings that the answers would have. */
void apply_warn_of_plan(const struct invocation *invocation, const struct plan *plan);
/* Prints those that only the node knows: that its own definitions file would undo a change. */
void apply_warn_of_defined(const struct invocation *invocation, const struct plan *plan,
                           struct client_pool *pool);
/* Previews the entries whose filter or templates are new, and warns of those that select nothing or
 * fail. */
void apply_warn_of_previews(const struct invocation *invocation, const struct definitions_run *run);
/* Names each credential of the file that cannot be read, or that differs and is not sent. */
void apply_warn_of_credentials(const struct definitions_run *run, struct client_pool *pool);

#endif
