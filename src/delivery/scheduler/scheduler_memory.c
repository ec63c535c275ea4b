/* Shares BOUND_HELD_BYTES among all publishers.
 *
 * Each may use half of what the others have left, so busy publishers end up with equal parts. A
 * request to a silent target keeps its memory until the timeout, so those publishers share only the
 * first half. Nobody waits for this memory: the least allowance still fills a small request. A
 * message that is far larger than the allowance needs a loan (scheduler_loans.c). */
#include "scheduler_internal.h"

#include "base/bounds.h"

#include <sys/param.h>

size_t scheduler_allowance(const struct scheduler *scheduler,
                           const struct delivery_publisher *publisher)
{
    size_t silent = scheduler->silent_bytes - publisher->silent_bytes;
    size_t others = scheduler->held_bytes - publisher->held_bytes;
    size_t pool = publisher->responsive ? BOUND_HELD_BYTES : BOUND_HELD_BYTES / 2;
    /* The least allowances of many silent targets can add up to more than their half. */
    if (silent > BOUND_HELD_BYTES / 2)
        others -= silent - BOUND_HELD_BYTES / 2;
    return MAX(others < pool ? (pool - others) / 2 : 0, BOUND_HELD_BYTES_MIN);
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
    scheduler->held_bytes += bytes - publisher->held_bytes;
    scheduler->silent_bytes += silent - publisher->silent_bytes;
    publisher->held_bytes = bytes;
    publisher->silent_bytes = silent;
}
