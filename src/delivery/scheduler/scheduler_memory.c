/* Shares BOUND_HELD_BYTES among all publishers.
 *
 * Each may use half of what the others have left, so busy publishers end up with equal parts. A
 * request to a silent target keeps its memory until the timeout, so those publishers share only the
 * first half. Nobody waits for this memory: the least allowance still fills a small request. A
 * message that is far larger than the allowance needs a loan (scheduler_loans.c).
 *
 * One message for hundreds of publishers can use up everything, because each of them counts it. So
 * the topics also have equal parts of a quarter of the memory, whatever the other topics hold. */
#include "scheduler_internal.h"

#include "base/bounds.h"

#include <assert.h>
#include <sys/param.h>

static size_t half_of_rest(size_t pool, size_t used)
{
    return used < pool ? (pool - used) / 2 : 0;
}

/* Returns what the publisher may use of its topic's own part. A silent target may use nothing. */
static size_t assured_bytes(const struct scheduler *scheduler,
                            const struct delivery_publisher *publisher)
{
    size_t held = publisher->topic->held_bytes;
    size_t part = BOUND_HELD_BYTES / 4 / (scheduler->holding_topics + (held == 0));
    return publisher->responsive ? half_of_rest(part, held - publisher->held_bytes) : 0;
}

size_t scheduler_allowance(const struct scheduler *scheduler,
                           const struct delivery_publisher *publisher)
{
    assert(publisher->held_bytes <= publisher->topic->held_bytes);
    assert(publisher->topic->held_bytes <= scheduler->held_bytes);
    assert(publisher->silent_bytes <= scheduler->silent_bytes);
    size_t silent = scheduler->silent_bytes - publisher->silent_bytes;
    size_t others = scheduler->held_bytes - publisher->held_bytes;
    size_t pool = publisher->responsive ? BOUND_HELD_BYTES : BOUND_HELD_BYTES / 2;
    /* The least allowances of many silent targets can add up to more than their half. */
    if (silent > BOUND_HELD_BYTES / 2)
        others -= silent - BOUND_HELD_BYTES / 2;
    size_t least = MAX(assured_bytes(scheduler, publisher), BOUND_HELD_BYTES_MIN);
    return MAX(half_of_rest(pool, others), least);
}

void scheduler_count_memory(struct scheduler *scheduler, struct delivery_publisher *publisher,
                            size_t bytes)
{
    if (publisher->borrowed_bytes > 0) {
        bool fits = scheduler_fits(bytes, scheduler_allowance(scheduler, publisher));
        scheduler_repay(scheduler, publisher, fits ? 0 : bytes);
    }
    bytes -= MIN(bytes, publisher->borrowed_bytes);
    size_t silent = publisher->responsive ? 0 : bytes;
    scheduler->holding_topics -= publisher->topic->held_bytes > 0;
    publisher->topic->held_bytes += bytes - publisher->held_bytes;
    scheduler->holding_topics += publisher->topic->held_bytes > 0;
    scheduler->held_bytes += bytes - publisher->held_bytes;
    scheduler->silent_bytes += silent - publisher->silent_bytes;
    publisher->held_bytes = bytes;
    publisher->silent_bytes = silent;
}
