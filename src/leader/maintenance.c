#include "maintenance.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
    PURGE_PAUSE_MS = 20,
    REPLAY_PAUSE_MS = 5,
    EXPIRE_PAUSE_MS = 20,
    EXPIRE_INTERVAL_MS = 5000,
};

enum { PURGE, REPLAY, EXPIRE, JOBS };

static const struct maintenance_job_kind kinds[JOBS] = {
    [PURGE] = {"purge", maintenance_find_purge, PURGE_PAUSE_MS, 0},
    [REPLAY] = {"replay", maintenance_find_replay, REPLAY_PAUSE_MS, 0},
    [EXPIRE] = {"retention", maintenance_find_expired, EXPIRE_PAUSE_MS, EXPIRE_INTERVAL_MS},
};

struct maintenance {
    const struct leadership *leadership;
    struct maintenance_job *jobs[JOBS];
    bool leading;
    unsigned open;
    void (*closed)(void *context);
    void *closed_context;
};

struct maintenance *maintenance_new(const struct maintenance_parts *parts)
{
    struct maintenance *maintenance = memory_new_zeroed(1, sizeof *maintenance);
    for (unsigned i = 0; i < JOBS; i++)
        maintenance->jobs[i] = maintenance_job_new(&kinds[i], parts);
    maintenance->leadership = parts->leadership;
    maintenance->open = JOBS;
    return maintenance;
}

void maintenance_lead(struct maintenance *maintenance)
{
    maintenance->leading = true;
    for (unsigned i = 0; i < JOBS; i++)
        if (i != EXPIRE || leadership_trusts_clock(maintenance->leadership))
            maintenance_job_wake(maintenance->jobs[i]);
}

void maintenance_stop(struct maintenance *maintenance)
{
    maintenance->leading = false;
    for (unsigned i = 0; i < JOBS; i++)
        maintenance_job_stop(maintenance->jobs[i]);
}

void maintenance_clock_changed(struct maintenance *maintenance)
{
    if (leadership_trusts_clock(maintenance->leadership) && maintenance->leading)
        maintenance_job_wake(maintenance->jobs[EXPIRE]);
    else
        maintenance_job_stop(maintenance->jobs[EXPIRE]);
}

void maintenance_applied(struct maintenance *maintenance, const struct applied *applied)
{
    if (applied->type == COMMAND_PUBLISHER_DELETE || applied->type == COMMAND_TOPIC_DELETE)
        maintenance_job_wake(maintenance->jobs[PURGE]);
    else if (applied->type == COMMAND_REPLAY_START)
        maintenance_job_wake(maintenance->jobs[REPLAY]);
}

static void on_closed(void *context)
{
    struct maintenance *maintenance = context;
    if (--maintenance->open > 0)
        return;
    void (*closed)(void *) = maintenance->closed;
    void *closed_context = maintenance->closed_context;
    free(maintenance);
    closed(closed_context);
}

void maintenance_close(struct maintenance *maintenance, void (*closed)(void *context),
                       void *context)
{
    maintenance->closed = closed;
    maintenance->closed_context = context;
    for (unsigned i = 0; i < JOBS; i++)
        maintenance_job_close(maintenance->jobs[i], on_closed, maintenance);
}
