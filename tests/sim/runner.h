/* runner.h - runs many seeds on all cores, in worker processes. A worker that crashes is reported
 * with its seed and replaced; the other results still count. */
#ifndef POSTOFFICE_TESTS_SIM_RUNNER_H
#define POSTOFFICE_TESTS_SIM_RUNNER_H

#include "sim.h"

struct runner_options {
    uint64_t from;
    uint64_t seeds;   /* UINT64_MAX: as many as there is time for. */
    uint64_t seconds; /* 0: no bound. */
    unsigned nodes;   /* 0: three and five in turn, rarely one. */
    enum runner_members {
        MEMBERS_BY_SEED, /* They change in every other seed. */
        MEMBERS_STAY,
        MEMBERS_CHANGE,
    } members;
    enum mutant mutant;
    sim_script *script; /* NULL: random faults. */
    const char *script_name;
    unsigned jobs;
    bool first_red;      /* Stop at the first violation. */
    const char *command; /* This program's name, for the report. */
};

struct runner_report {
    uint64_t seeds;
    uint64_t red;
    uint64_t red_seed; /* The first that was found red, if any. */
    uint64_t hash;     /* Of all traces; equal for equal seeds. */
    struct sim_totals totals;
};

/* Return a seed's number of nodes, and whether its members change. */
unsigned runner_nodes(const struct runner_options *options, uint64_t seed);
bool runner_changes_members(const struct runner_options *options, uint64_t seed);
void runner_run(const struct runner_options *options, struct runner_report *ret);

#endif
