#include "sender_queue.h"

#include <stdlib.h>

enum { WAIT_MS_MAX = 500 };

struct lane {
    uint32_t publisher_id;
    uint32_t in_flight;
    struct queue_items kept;
    LIST_ENTRY(lane) link; /* In `waiting`, if it keeps tickets. */
};

/* Either may be the later one, also because the clock was set back. */
static bool is_near(uint64_t one_ms, uint64_t other_ms)
{
    return one_ms <= other_ms + WAIT_MS_MAX && other_ms <= one_ms + WAIT_MS_MAX;
}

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

static void send_back(struct ticket *ticket, struct queue_items *unsent)
{
    ticket_set_unsent(ticket);
    STAILQ_INSERT_TAIL(unsent, &ticket->order.item, next);
}

static void give_up(struct sender_queue *queue, struct lane *lane, struct queue_items *unsent)
{
    if (!STAILQ_EMPTY(&lane->kept))
        LIST_REMOVE(lane, link);
    for (struct queue_item *item; (item = queue_items_pop(&lane->kept)) != NULL;)
        send_back(container_of(item, struct ticket, order.item), unsent);
    free_if_idle(queue, lane);
}

bool sender_queue_add(struct sender_queue *queue, struct ticket *ticket, struct queue_items *unsent)
{
    const struct delivery_send *send = &ticket->send;
    if (send->test)
        return true;
    if (send->in_flight_max != 0 && is_near(send->permit.dispatched_ms, ticket->terms->failed_ms)) {
        send_back(ticket, unsent); /* The loop did not know of that failure yet. */
        return false;
    }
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
    const struct attempt *attempt = result->end == TARGET_NOT_SENT ? NULL : result->attempt;
    lane->in_flight--;
    if (attempt != NULL && attempt->class == ATTEMPT_OK) {
        free_if_idle(queue, lane);
        return;
    }
    if (attempt != NULL)
        ticket->terms->failed_ms = attempt->started_ms + attempt->duration_ms;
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
        if (!is_near(wall_ms, first_of(lane)->send.permit.dispatched_ms))
            give_up(queue, lane, unsent);
    }
}

void sender_queue_close(struct sender_queue *queue)
{
    table_close(&queue->lanes);
}
