/* run.h - makes a cluster match a definitions file, by requests to its API.
 *
 *     READING --the lists are read---> PLANNED --definitions_run_start_changes()--> CHANGING
 *        ^                                                                             |
 *        +--------------------------- definitions_run_replan() ------------------------+
 *
 * A refused change holds back only deletions. If the node has refused it, a new plan is made,
 * because somebody may have changed the cluster since the lists were read.
 *
 * The caller sends each request and passes in its answer: the command line over HTTP, the leader to
 * its own API. Many changes are sent at once, because changes in flight share their two disk syncs.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_RUN_H
#define POSTOFFICE_DEFINITIONS_RUN_H

#include "plan.h"

enum {
    /* This many changes are made one at a time. A common error then shows early, and the entries of
     * a small file get their ids in the file's order. */
    DEFINITIONS_SERIAL = 16,
    /* After that, half as many changes as are done may be in flight, up to this limit. This
     * spares the node many handshakes at once. */
    DEFINITIONS_IN_FLIGHT_MAX = 128,
    DEFINITIONS_REPORTED_MAX = 10, /* The most refusals that are printed or logged. */
    /* The most plans of one run, as long as each makes progress. */
    DEFINITIONS_PLANS_MAX = 4,
};

struct definitions_request {
    /* The plan's change; NULL if the request reads a list. */
    const struct change *change;
    const char *method;
    const char *path;
    const char *body; /* JSON or NULL; valid until the next call. */
};

struct definitions_run;

/* Takes ownership of the definitions, and copies the options. */
struct definitions_run *definitions_run_new(struct definitions *wanted,
                                            struct plan_options options);
void definitions_run_free(struct definitions_run *run); /* NULL is fine. */

/* Gets the next request. Returns false if there is none until another answer arrives. If no request
 * is in flight then, the phase is over. */
bool definitions_run_next(struct definitions_run *run, struct definitions_request *ret);
/* Returns whether an answer with this status counts as successful. */
bool definitions_run_accepts(const struct definitions_run *run, int status);
/* Takes a successful answer: the JSON of a list, or NULL for a change. Errors: those of
 * plan_make(). */
int definitions_run_take(struct definitions_run *run, const json_t *answer, struct error *error);

/* Takes the answer to a refused change; `problem` may be NULL. Returns false if the error concerns
 * more than this change, as 401 and 503 do. The run has then failed. */
bool definitions_run_refused(struct definitions_run *run, const struct change *change, int status,
                             const json_t *problem);
/* Call it when all changes are answered. Returns true if the lists are to be read again. Otherwise
 * the refusals are final. */
bool definitions_run_replan(struct definitions_run *run);
/* Returns the final refusals as a list of definitions_refusal_new(). */
const json_t *definitions_run_refusals(const struct definitions_run *run);
/* Returns {"subject", "name", "key", "status", "problem"}. The status 0 stands for the change's own
 * `refusal`, which becomes the detail of the problem. */
json_t *definitions_refusal_new(const struct change *change, int status, const json_t *problem);
/* Returns whether the plan has a change that no earlier plan of this run had. */
bool definitions_run_has_new_changes(const struct definitions_run *run);

const struct definitions *definitions_run_wanted(const struct definitions_run *run);
/* Return the API's lists. Like the plan, they are complete from PLANNED on. */
const json_t *definitions_run_topics(const struct definitions_run *run);
const json_t *definitions_run_publishers(const struct definitions_run *run);
const struct plan *definitions_run_plan(const struct definitions_run *run);
/* Calls plan_take_comparison() for a change of the plan. */
void definitions_run_take_comparison(struct definitions_run *run, const struct change *change,
                                     const json_t *names);
/* Moves from PLANNED to CHANGING. */
void definitions_run_start_changes(struct definitions_run *run);

#endif
