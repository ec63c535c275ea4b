/* timeouts.h - the time-outs of many requests on one timer of libuv.
 *
 * Times are those of clock_ms(). Thread: that of its loop. */
#ifndef POSTOFFICE_TARGETS_TIMEOUTS_H
#define POSTOFFICE_TARGETS_TIMEOUTS_H

#include "base/timer_heap.h"

#include <uv.h>

struct timeouts {
    /* The timer comes first, so that its callback can cast it. The owner closes it. */
    uv_timer_t timer;
    uint64_t at_ms; /* When `timer` fires, which may be too early; 0: it is not active. */
    struct timer_heap heap;
    void (*expired)(struct timer *timeout);
};

void timeouts_init(struct timeouts *timeouts, uv_loop_t *loop,
                   void (*expired)(struct timer *timeout));
/* Sets or moves a time-out; at_ms 0 removes it. */
void timeouts_set(struct timeouts *timeouts, struct timer *timeout, uint64_t at_ms);
void timeouts_free(struct timeouts *timeouts);

#endif
