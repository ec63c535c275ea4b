#include "message_events.h"

#include "base/memory.h"

#include <stdlib.h>

static struct message_event *pop(struct message_event_queue *queue)
{
    struct message_event *event = STAILQ_FIRST(queue);
    STAILQ_REMOVE_HEAD(queue, link);
    return event;
}

static void forget(struct message_events *events, struct message_event *event)
{
    table_set(&events->topics, event->topic_id, NULL);
    free(event);
}

void message_events_init(struct message_events *events)
{
    *events = (struct message_events){0};
    STAILQ_INIT(&events->fresh);
    STAILQ_INIT(&events->resting);
}

void message_events_close(struct message_events *events)
{
    STAILQ_CONCAT(&events->fresh, &events->resting);
    while (!STAILQ_EMPTY(&events->fresh))
        forget(events, pop(&events->fresh));
    table_close(&events->topics);
}

void message_events_add(struct message_events *events, uint32_t topic_id, uint64_t first_id,
                        uint64_t count)
{
    struct message_event *event = table_get(&events->topics, topic_id);
    if (event == NULL) {
        event = memory_new_zeroed(1, sizeof *event);
        event->topic_id = topic_id;
        table_set(&events->topics, topic_id, event);
        STAILQ_INSERT_TAIL(&events->fresh, event, link);
    }
    if (event->count == 0)
        event->first_id = first_id;
    event->count += count;
    event->last_id = first_id + count - 1;
}

/* Returns whether this span allows another event. */
static bool has_room(struct message_events *events, uint64_t now_ms)
{
    if (now_ms - events->span_ms >= MESSAGE_EVENTS_SPAN_MS) {
        events->span_ms = now_ms;
        events->span_count = 0;
    }
    return events->span_count < MESSAGE_EVENTS_SPAN_MAX;
}

/* Returns whether a topic with new messages has rested long enough. Drops those that have rested
 * without new messages. */
static bool has_rested(struct message_events *events, uint64_t now_ms)
{
    const struct message_event *first;
    while ((first = STAILQ_FIRST(&events->resting)) != NULL && first->due_ms <= now_ms) {
        if (first->count > 0)
            return true;
        forget(events, pop(&events->resting));
    }
    return false;
}

/* Alternates between the queues, so that neither starves the other. */
static struct message_event *next_due(struct message_events *events, uint64_t now_ms)
{
    bool rested = has_rested(events, now_ms);
    bool fresh = !STAILQ_EMPTY(&events->fresh);
    if (!rested && !fresh)
        return NULL;
    events->fresh_next = !events->fresh_next;
    return pop(fresh && (events->fresh_next || !rested) ? &events->fresh : &events->resting);
}

bool message_events_next(struct message_events *events, uint64_t now_ms,
                         struct message_event *ret_event)
{
    struct message_event *event = has_room(events, now_ms) ? next_due(events, now_ms) : NULL;
    if (event == NULL)
        return false;
    *ret_event = *event;
    events->span_count++;
    event->count = 0;
    event->due_ms = now_ms + MESSAGE_EVENTS_REST_MS;
    STAILQ_INSERT_TAIL(&events->resting, event, link);
    return true;
}

uint64_t message_events_wait_ms(const struct message_events *events, uint64_t now_ms)
{
    const struct message_event *resting = STAILQ_FIRST(&events->resting);
    uint64_t due_ms = STAILQ_EMPTY(&events->fresh) ? UINT64_MAX : now_ms;
    if (resting != NULL && resting->due_ms < due_ms)
        due_ms = resting->due_ms;
    if (due_ms == UINT64_MAX)
        return 0;
    if (events->span_count == MESSAGE_EVENTS_SPAN_MAX &&
        due_ms < events->span_ms + MESSAGE_EVENTS_SPAN_MS)
        due_ms = events->span_ms + MESSAGE_EVENTS_SPAN_MS;
    return due_ms <= now_ms ? 1 : due_ms - now_ms;
}
