/* Decides which publishers may fill in another body template. The filled templates of all
 * requests in flight share BOUND_FILLED_TEMPLATES bytes.
 *
 * A request to a silent target holds its memory until the timeout. So the last parts of the
 * memory are reserved for targets that respond, and for publishers and topics that hold little.
 * What the topic holds counts most, because a customer can have many publishers, and can let
 * each target respond once.
 *
 * Publishers without a template never wait for this memory.
 *
 * Busy publishers reuse freed memory at once, and could keep the others out for ever. So a
 * publisher with nothing in flight queues for a *loan*: memory for one request, from a reserve
 * that only loans use. */
#include "scheduler_internal.h"

#include "base/bounds.h"

enum {
    /* The limits below are in eighths of the memory. Deliveries get at most seven; the last is
     * left for requests with which a user tests a target. */
    EIGHTH = BOUND_FILLED_TEMPLATES / 8,
    LOANS_BYTES = EIGHTH / 2,
    LITTLE_BYTES = 256 * 1024,
    LOOK_MS = 100,
};

/* Returns how much all publishers together may hold after this one's next request, without loans. */
static size_t limit_of(const struct delivery_publisher *publisher)
{
    if (publisher->topic->filled_bytes < LITTLE_BYTES)
        return publisher->responsive ? 7 * EIGHTH - LOANS_BYTES : 6 * EIGHTH;
    if (publisher->filled_bytes < LITTLE_BYTES)
        return publisher->responsive ? 5 * EIGHTH : 3 * EIGHTH;
    return publisher->responsive ? 4 * EIGHTH : EIGHTH;
}

/* Returns whether the publisher has reached its limit of memory. A pull:// target never
 * has, because its requests are filled only while a poll is answered. */
static bool is_at_limit(const struct scheduler *scheduler,
                        const struct delivery_publisher *publisher)
{
    return (publisher->has_loan ||
            scheduler->filled_bytes + BOUND_FILLED_TEMPLATE > limit_of(publisher)) &&
           !publisher->is_pulled && pipeline_options(publisher->pipeline)->body_template.length > 0;
}

static bool may_borrow(const struct scheduler *scheduler,
                       const struct delivery_publisher *publisher)
{
    return TAILQ_FIRST(&scheduler->waits_for_loan) == &publisher->waits_for_loan &&
           publisher->filled_bytes == 0 &&
           scheduler->lent_bytes + BOUND_FILLED_TEMPLATE <= LOANS_BYTES;
}

bool scheduler_lacks_memory(const struct scheduler *scheduler,
                            const struct delivery_publisher *publisher)
{
    return is_at_limit(scheduler, publisher) && !may_borrow(scheduler, publisher);
}

uint64_t scheduler_wait_for_memory(struct scheduler *scheduler,
                                   struct delivery_publisher *publisher, uint64_t now_ms)
{
    bool waits = is_at_limit(scheduler, publisher) && pipeline_has_ready(publisher->pipeline);
    /* A publisher that could borrow but has not, as under a rate limit, must not block the
     * queue. */
    if (waits && publisher->filled_bytes == 0 && !may_borrow(scheduler, publisher))
        fifo_push(&scheduler->waits_for_loan, &publisher->waits_for_loan);
    else
        fifo_remove(&scheduler->waits_for_loan, &publisher->waits_for_loan);
    return waits ? now_ms + LOOK_MS : 0;
}

void scheduler_count_filled(struct scheduler *scheduler, struct delivery_publisher *publisher,
                            size_t bytes)
{
    if (publisher->filled_bytes == 0 && bytes > 0)
        publisher->has_loan = is_at_limit(scheduler, publisher);
    size_t *total = publisher->has_loan ? &scheduler->lent_bytes : &scheduler->filled_bytes;
    *total += bytes - publisher->filled_bytes;
    publisher->topic->filled_bytes += bytes - publisher->filled_bytes;
    publisher->filled_bytes = bytes;
    publisher->has_loan &= bytes > 0;
}
