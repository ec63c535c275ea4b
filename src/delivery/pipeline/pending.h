/* pending.h - a read or a proposal of which at most one is in flight, and whose result may become
 * stale before it arrives.
 *
 *     IDLE --begin--> ACTIVE --invalidate--> STALE
 *      ^                |                      |
 *      +- finish: true -+--- finish: false ----+ */
#ifndef POSTOFFICE_DELIVERY_PENDING_H
#define POSTOFFICE_DELIVERY_PENDING_H

#include <assert.h>

/* Zero-initialised: PENDING_IDLE. */
struct pending {
    enum { PENDING_IDLE, PENDING_ACTIVE, PENDING_STALE } state;
};

static inline bool pending_in_flight(const struct pending *pending)
{
    return pending->state != PENDING_IDLE;
}

static inline void pending_begin(struct pending *pending)
{
    assert(pending->state == PENDING_IDLE);
    pending->state = PENDING_ACTIVE;
}

/* Makes the result stale, if there is something in flight. */
static inline void pending_invalidate(struct pending *pending)
{
    if (pending->state == PENDING_ACTIVE)
        pending->state = PENDING_STALE;
}

/* The result is there. Returns whether it still counts. */
static inline bool pending_finish(struct pending *pending)
{
    bool current = pending->state == PENDING_ACTIVE;
    pending->state = PENDING_IDLE;
    return current;
}

#endif
