#include "timeouts.h"

#include "base/clock.h"
#include "base/turn.h"

static void on_timer(uv_timer_t *timer);

/* Most requests end long before their timeouts, so the timer is restarted only for an
 * earlier one. */
static void set_timer(struct timeouts *timeouts)
{
    uint64_t first_ms = timer_heap_first_ms(&timeouts->heap);
    if (first_ms == 0 || (timeouts->at_ms != 0 && timeouts->at_ms <= first_ms))
        return;
    uint64_t now_ms = clock_ms();
    timeouts->at_ms = first_ms;
    uv_timer_start(&timeouts->timer, on_timer, first_ms > now_ms ? first_ms - now_ms : 0, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct timeouts *timeouts = (struct timeouts *)timer;
    struct timer *due;
    uint64_t until_us = clock_us() + TURN_SHARE_US;
    timeouts->at_ms = 0;
    while ((due = timer_heap_take(&timeouts->heap, clock_ms())) != NULL) {
        timeouts->expired(due);
        /* Limit the work in one turn, because a thousand requests may expire together. */
        if (clock_us() >= until_us) {
            timeouts->at_ms = 1;
            uv_timer_start(timer, on_timer, 1, 0); /* A delay of 0 would run in this same turn. */
            return;
        }
    }
    set_timer(timeouts);
}

void timeouts_init(struct timeouts *timeouts, uv_loop_t *loop,
                   void (*expired)(struct timer *timeout))
{
    *timeouts = (struct timeouts){.expired = expired};
    uv_timer_init(loop, &timeouts->timer);
}

void timeouts_set(struct timeouts *timeouts, struct timer *timeout, uint64_t at_ms)
{
    timer_heap_set(&timeouts->heap, timeout, at_ms);
    if (at_ms != 0)
        set_timer(timeouts);
}

void timeouts_free(struct timeouts *timeouts)
{
    timer_heap_close(&timeouts->heap);
}
