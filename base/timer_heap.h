/* timer_heap.h - timers in a binary heap, earliest first.
 *
 * Timers are embedded in the objects that they wake. Timers of equal time expire in the order in
 * which they were set. The caller supplies the time.
 * Thread: one at a time. */
#ifndef POSTOFFICE_BASE_TIMER_HEAP_H
#define POSTOFFICE_BASE_TIMER_HEAP_H

#include <stdint.h>

/* Zero-initialised: not set. */
struct timer {
    uint64_t at_ms;
    uint64_t order;
    uint32_t index; /* In the heap, from 1; 0: not set. */
};

/* Zero-initialised: empty. */
struct timer_heap {
    struct timer **timers; /* [0] is the earliest. */
    uint32_t count;
    uint32_t capacity;
    uint64_t order;
};

static inline bool timer_is_set(const struct timer *timer)
{
    return timer->index != 0;
}

/* Sets a timer, or moves it; at_ms 0 removes it. */
void timer_heap_set(struct timer_heap *heap, struct timer *timer, uint64_t at_ms);
uint64_t timer_heap_first_ms(const struct timer_heap *heap); /* 0: empty. */
/* Removes and returns the first timer that is due, or returns NULL. */
struct timer *timer_heap_take(struct timer_heap *heap, uint64_t now_ms);
void timer_heap_close(struct timer_heap *heap);

#endif
