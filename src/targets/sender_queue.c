#include "sender_queue.h"

#include <stdlib.h>

enum { WAIT_MS_MAX = 500 };

struct lane {
    uint32_t publisher_id;
    uint32_t in_flight;
    struct queue_items kept;
    LIST_ENTRY(lane) link; /* In `waiting`, if it keeps tickets. */
};

static struct ticket *first_of(const struct lane *lane)
{
    return container_of(STAILQ_FIRST(&lane->kept), struct ticket, order.item);
}

static void free_if_idle(struct sender_queue *queue, struct lane *lane)
{
    if (lane->in_flight > 0 || !STAILQ_EMPTY(&lane->kept))
        return;
    table_set(&queue->lanes, lane->publisher_id, NULL);
    free(lane);
}

static void give_up(struct sender_queue *queue, struct lane *lane, struct queue_items *unsent)
{
    if (!STAILQ_EMPTY(&lane->kept))
        LIST_REMOVE(lane, link);
    for (struct queue_item *item; (item = queue_items_pop(&lane->kept)) != NULL;) {
        ticket_set_unsent(container_of(item, struct ticket, order.item));
        STAILQ_INSERT_TAIL(unsent, item, next);
    }
    free_if_idle(queue, lane);
}

bool sender_queue_add(struct sender_queue *queue, struct ticket *ticket)
{
    const struct delivery_send *send = &ticket->send;
    if (send->test)
        return true;
    struct lane *lane = table_get(&queue->lanes, send->publisher_id);
    if (lane == NULL) {
        lane = memory_new_zeroed(1, sizeof *lane);
        lane->publisher_id = send->publisher_id;
        STAILQ_INIT(&lane->kept);
        table_set(&queue->lanes, lane->publisher_id, lane);
    }
    bool is_first = STAILQ_EMPTY(&lane->kept);
    if (is_first && (send->in_flight_max == 0 || lane->in_flight < send->in_flight_max)) {
        lane->in_flight++;
        return true;
    }
    if (is_first)
        LIST_INSERT_HEAD(&queue->waiting, lane, link);
    STAILQ_INSERT_TAIL(&lane->kept, &ticket->order.item, next);
    return false;
}

struct ticket *sender_queue_next(struct sender_queue *queue)
{
    for (struct lane *lane = LIST_FIRST(&queue->waiting); lane; lane = LIST_NEXT(lane, link)) {
        struct ticket *ticket = first_of(lane);
        if (ticket->send.in_flight_max != 0 && lane->in_flight >= ticket->send.in_flight_max)
            continue;
        lane->in_flight++;
        STAILQ_REMOVE_HEAD(&lane->kept, next);
        if (STAILQ_EMPTY(&lane->kept))
            LIST_REMOVE(lane, link);
        return ticket;
    }
    return NULL;
}

void sender_queue_ended(struct sender_queue *queue, const struct ticket *ticket,
                        struct queue_items *unsent)
{
    const struct target_result *result = &ticket->result;
    if (ticket->send.test)
        return;
    struct lane *lane = table_get(&queue->lanes, ticket->send.publisher_id);
    lane->in_flight--;
    if (result->attempt != NULL && result->end == TARGET_ATTEMPTED &&
        result->attempt->class == ATTEMPT_OK)
        free_if_idle(queue, lane);
    else
        give_up(queue, lane, unsent);
}

void sender_queue_recall(struct sender_queue *queue, uint32_t publisher_id,
                         struct queue_items *unsent)
{
    struct lane *lane, *next;
    LIST_FOREACH_SAFE(lane, &queue->waiting, link, next)
    {
        if (publisher_id == 0 || lane->publisher_id == publisher_id)
            give_up(queue, lane, unsent);
    }
}

void sender_queue_sweep(struct sender_queue *queue, uint64_t wall_ms, struct queue_items *unsent)
{
    struct lane *lane, *next;
    LIST_FOREACH_SAFE(lane, &queue->waiting, link, next)
    {
        uint64_t since_ms = first_of(lane)->send.permit.dispatched_ms;
        if (wall_ms > since_ms + WAIT_MS_MAX || wall_ms + WAIT_MS_MAX < since_ms)
            give_up(queue, lane, unsent);
    }
}

void sender_queue_close(struct sender_queue *queue)
{
    table_close(&queue->lanes);
}
