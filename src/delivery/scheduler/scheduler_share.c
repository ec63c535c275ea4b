/* Who may have one more request in flight: all publishers share a limit.
 *
 * Targets that hang keep their requests until the timeout, and there may be more such targets than
 * requests. Therefore a publisher whose target did not answer last time, or was never tried, counts
 * as unresponsive until it does.
 *
 * A publisher that must wait joins the queue for its kind of request. When room becomes
 * free, it is reserved for the first publisher in the queue until that one's next step, so
 * that no other can take it. */
#include "scheduler_internal.h"

/* ---- What is free ---- */

static uint32_t share_of(const struct scheduler *scheduler, uint32_t active)
{
    return scheduler->options.sends_max / (2 * (active + 1));
}

static enum request_kind kind_of(const struct scheduler *scheduler,
                                 const struct delivery_publisher *publisher)
{
    uint32_t share = share_of(scheduler, scheduler->active);
    if (!publisher->responsive)
        return publisher->sends == 0 ? REQUEST_TRIAL : REQUEST_TRIAL_MORE;
    return publisher->sends == 0 || publisher->sends < share ? REQUEST_SHARE : REQUEST_MORE;
}

static bool is_free(const struct scheduler *scheduler, enum request_kind kind)
{
    uint32_t most = scheduler->options.sends_max;
    uint32_t used = scheduler->sends + scheduler->kept;
    switch (kind) {
    case REQUEST_TRIAL:
        return used < most - most / 4 || (used < most && scheduler->trials < (most + 7) / 8);
    case REQUEST_SHARE:
        return used < most;
    case REQUEST_MORE:
        return used < most / 2;
    case REQUEST_TRIAL_MORE:
        return used < most / 8;
    case REQUEST_KINDS:
        break;
    }
    return false;
}

/* ---- Waiting ---- */

static void wait_for(struct scheduler *scheduler, struct delivery_publisher *publisher,
                     enum request_kind kind)
{
    struct fifo *queue = &scheduler->waits_to_send[kind];
    if (publisher->send_queue != queue)
        scheduler_stop_waiting(publisher);
    publisher->send_queue = queue;
    fifo_push(queue, &publisher->waits_to_send);
}

void scheduler_stop_waiting(struct delivery_publisher *publisher)
{
    if (publisher->send_queue != NULL)
        fifo_remove(publisher->send_queue, &publisher->waits_to_send);
}

static struct delivery_publisher *pop(struct scheduler *scheduler, enum request_kind kind)
{
    struct fifo_entry *entry = fifo_pop(&scheduler->waits_to_send[kind]);
    return entry == NULL ? NULL : container_of(entry, struct delivery_publisher, waits_to_send);
}

void scheduler_wake_senders(struct scheduler *scheduler)
{
    for (enum request_kind kind = 0; kind < REQUEST_KINDS; kind++) {
        struct delivery_publisher *publisher =
            is_free(scheduler, kind) ? pop(scheduler, kind) : NULL;
        if (publisher == NULL)
            continue;
        scheduler->kept += !publisher->woken;
        publisher->woken = true;
        scheduler_queue_step(scheduler, publisher);
    }
}

void scheduler_shares_grew(struct scheduler *scheduler)
{
    struct delivery_publisher *publisher;
    uint32_t active = scheduler->active;
    while (share_of(scheduler, active) > share_of(scheduler, active + 1) &&
           (publisher = pop(scheduler, REQUEST_MORE)) != NULL)
        scheduler_queue_step(scheduler, publisher);
    scheduler_wake_senders(scheduler);
}

/* ---- Using ---- */

bool scheduler_take_turn(struct scheduler *scheduler, struct delivery_publisher *publisher)
{
    bool woken = publisher->woken;
    scheduler->kept -= woken;
    publisher->woken = false;
    return woken;
}

bool scheduler_may_send(struct scheduler *scheduler, struct delivery_publisher *publisher)
{
    enum request_kind kind = kind_of(scheduler, publisher);
    if (is_free(scheduler, kind))
        return true;
    wait_for(scheduler, publisher, kind);
    return false;
}

bool scheduler_may_queue(const struct scheduler *scheduler)
{
    for (enum request_kind kind = 0; kind < REQUEST_KINDS; kind++)
        if (!TAILQ_EMPTY(&scheduler->waits_to_send[kind]))
            return false;
    return scheduler->options.queues && scheduler->kept == 0 &&
           scheduler->sends < scheduler->options.sends_max / 4;
}

void scheduler_count_requests(struct scheduler *scheduler, struct delivery_publisher *publisher,
                              uint32_t sends, bool responsive)
{
    if (!publisher->responsive)
        scheduler->trials -= publisher->sends;
    scheduler->sends -= publisher->sends;
    publisher->sends = sends;
    publisher->responsive = responsive;
    scheduler->sends += sends;
    if (!responsive)
        scheduler->trials += sends;
}
