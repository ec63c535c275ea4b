/* run.h - brings a cluster to what a file defines, by requests to its API.
 *
 *     READING --(both lists are read)--> PLANNED --definitions_go()--> CHANGING --> DONE
 *        ^                                                                |
 *        +------------------- definitions_run_again() --------------------+
 *
 * A refused change holds back nothing but deletions. Somebody else may have changed the
 * cluster since the lists were read, so a new plan is made after a refusal.
 *
 * The caller sends each request and hands in its answer: the command line by HTTP, the
 * leader to its own API. A change costs a node two syncs, which all those share that are
 * under way: so there are many. No I/O. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_RUN_H
#define POSTOFFICE_DEFINITIONS_RUN_H

#include "plan.h"

enum {
    /* The first changes are made one after the other: what is wrong with all of them shows
     * before much was sent, and the few of a small file get their ids in its order. */
    DEFINITIONS_ALONE = 16,
    /* Then as many as half of those that were made, up to this: a node need not shake hands
     * with so many connections in one go. */
    DEFINITIONS_AT_ONCE = 128,
    DEFINITIONS_TOLD = 10, /* Refusals that are printed or logged. */
    DEFINITIONS_PLANS = 4, /* At most, while each one gets further. */
};

struct definitions_request {
    const struct change *change; /* Of the plan; NULL: it only reads. */
    const char *method;
    const char *path;
    const char *body; /* JSON; NULL: none. Valid until the next call. */
};

struct definitions_run;

/* Takes the definitions over. */
struct definitions_run *definitions_run_new(struct definitions *wanted,
                                            struct plan_choice choice);
void definitions_run_free(struct definitions_run *run); /* NULL is fine. */

/* The next request. False: there is none before another answer is taken; if none is under
 * way, this phase is over. */
bool definitions_run_next(struct definitions_run *run,
                          struct definitions_request *ret);
/* Takes a good answer: that of a list as JSON, of a change NULL. Errors: those of
 * plan_make(). */
int definitions_run_take(struct definitions_run *run, const json_t *answer,
                         struct error *error);

/* Takes the answer to a change that was refused; `problem` may be NULL. Returns false if the
 * answer is not about this change alone, as 401 and 503 are: the run has failed then. */
bool definitions_run_refused(struct definitions_run *run,
                             const struct change *change, int status,
                             const json_t *problem);
/* Call it when all changes are answered. Returns true if the lists are to be read again.
 * Otherwise the refusals are final. */
bool definitions_run_again(struct definitions_run *run);
/* Returns the final refusals as a list of {"subject", "status", "problem"}. */
const json_t *definitions_run_refusals(const struct definitions_run *run);
/* Returns whether the plan has a change that no earlier plan of this run had. */
bool definitions_run_has_news(const struct definitions_run *run);

/* What the API has shown; for PLANNED and later, like the plan. */
const json_t *definitions_run_topics(const struct definitions_run *run);
const json_t *definitions_run_publishers(const struct definitions_run *run);
/* What will change. */
const struct plan *definitions_run_plan(const struct definitions_run *run);
/* Begins to change. */
void definitions_run_go(struct definitions_run *run);

#endif
