/* maintenance_steps.h - background maintenance on the leader: each function reads the store and
 * returns the next bounded step as commands to propose.
 *
 * purge: removes records of deleted topics and publishers; replay: continues a running replay;
 * expired: removes messages past their retention.
 * No writes, no waiting. Thread: any that has a view. */
#ifndef POSTOFFICE_LEADER_MAINTENANCE_STEPS_H
#define POSTOFFICE_LEADER_MAINTENANCE_STEPS_H

#include "base/codec.h"
#include "base/memory.h"
#include "storage/query.h"

/* Progress of a job; zero at the beginning of each round. */
struct maintenance_cursor {
    uint32_t id;
    uint64_t position;
};

struct maintenance_step {
    uint64_t now_ms;                  /* Wall clock. */
    uint64_t retention_seconds;       /* For topics without their own. */
    struct maintenance_cursor cursor; /* Advanced by the call. */
    bool more;                        /* The round is not finished. */
    struct encoder commands;          /* To propose; empty: none. */
};

/* `arena` holds what is read on the way. */
int maintenance_find_purge(struct maintenance_step *step, struct view *view, struct arena *arena,
                           struct error *error);
int maintenance_find_replay(struct maintenance_step *step, struct view *view, struct arena *arena,
                            struct error *error);
int maintenance_find_expired(struct maintenance_step *step, struct view *view, struct arena *arena,
                             struct error *error);

#endif
