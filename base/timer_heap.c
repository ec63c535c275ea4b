#include "timer_heap.h"

#include "memory.h"

#include <stdlib.h>

static bool is_before(const struct timer *a, const struct timer *b)
{
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->order < b->order;
}

static void put(struct timer_heap *heap, struct timer *timer, uint32_t i)
{
    heap->timers[i] = timer;
    timer->index = i + 1;
}

static void sift_up(struct timer_heap *heap, uint32_t i)
{
    struct timer *timer = heap->timers[i];
    while (i > 0 && is_before(timer, heap->timers[(i - 1) / 2])) {
        put(heap, heap->timers[(i - 1) / 2], i);
        i = (i - 1) / 2;
    }
    put(heap, timer, i);
}

static void sift_down(struct timer_heap *heap, uint32_t i)
{
    struct timer *timer = heap->timers[i];
    for (;;) {
        uint32_t child = 2 * i + 1;
        if (child >= heap->count)
            break;
        if (child + 1 < heap->count && is_before(heap->timers[child + 1], heap->timers[child]))
            child++;
        if (!is_before(heap->timers[child], timer))
            break;
        put(heap, heap->timers[child], i);
        i = child;
    }
    put(heap, timer, i);
}

static void take_out(struct timer_heap *heap, struct timer *timer)
{
    uint32_t i = timer->index - 1;
    timer->index = 0;
    struct timer *last = heap->timers[--heap->count];
    if (last == timer)
        return;
    put(heap, last, i);
    sift_up(heap, i);
    sift_down(heap, last->index - 1);
}

void timer_heap_set(struct timer_heap *heap, struct timer *timer, uint64_t at_ms)
{
    if (timer_is_set(timer)) {
        if (timer->at_ms == at_ms)
            return;
        take_out(heap, timer);
    }
    if (at_ms == 0)
        return;
    if (heap->count == heap->capacity) {
        heap->capacity = heap->capacity == 0 ? 16 : heap->capacity * 2;
        heap->timers = memory_resize(heap->timers, heap->capacity * sizeof(*heap->timers));
    }
    timer->at_ms = at_ms;
    timer->order = heap->order++;
    put(heap, timer, heap->count++);
    sift_up(heap, timer->index - 1);
}

uint64_t timer_heap_first_ms(const struct timer_heap *heap)
{
    return heap->count == 0 ? 0 : heap->timers[0]->at_ms;
}

struct timer *timer_heap_take(struct timer_heap *heap, uint64_t now_ms)
{
    if (heap->count == 0 || heap->timers[0]->at_ms > now_ms)
        return NULL;
    struct timer *timer = heap->timers[0];
    take_out(heap, timer);
    return timer;
}

void timer_heap_close(struct timer_heap *heap)
{
    free(heap->timers);
    *heap = (struct timer_heap){0};
}
