#include "event_queue.h"

#include "base/memory.h"

static bool is_before(const struct trial_event *a, const struct trial_event *b)
{
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->order < b->order;
}

void event_queue_push(struct event_queue *queue, struct trial_event event)
{
    queue->events = memory_grow(queue->events, &queue->capacity, queue->count, sizeof event);
    uint32_t at = queue->count++;
    for (; at > 0 && is_before(&event, &queue->events[(at - 1) / 2]); at = (at - 1) / 2)
        queue->events[at] = queue->events[(at - 1) / 2];
    queue->events[at] = event;
}

struct trial_event event_queue_pop(struct event_queue *queue)
{
    struct trial_event *events = queue->events;
    struct trial_event first = events[0];
    struct trial_event last = events[--queue->count];
    uint32_t at = 0;
    for (uint32_t child = 1; child < queue->count; at = child, child = 2 * at + 1) {
        child += child + 1 < queue->count && is_before(&events[child + 1], &events[child]);
        if (!is_before(&events[child], &last))
            break;
        events[at] = events[child];
    }
    events[at] = last;
    return first;
}

uint64_t event_queue_first_ms(const struct event_queue *queue)
{
    return queue->count > 0 ? queue->events[0].at_ms : 0;
}
