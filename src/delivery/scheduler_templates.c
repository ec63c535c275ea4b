/* Who may fill one more template: all results in flight share BOUND_FILLED_TEMPLATES.
 *
 * A silent target keeps its results until the timeout. So the last parts of the memory are reserved
 * for targets that respond, and for publishers and topics that hold little. The topic counts most,
 * because a customer can have many publishers, and can let each respond once. */
#include "scheduler_internal.h"

#include "base/bounds.h"

enum {
    EIGHTH = BOUND_FILLED_TEMPLATES / 8, /* The last one is left for users' tests. */
    LITTLE_BYTES = 256 * 1024,
    LOOK_MS = 100,
};

/* Returns how much all publishers together may hold after this one's next request. */
static size_t limit_of(const struct delivery_publisher *publisher)
{
    if (publisher->topic->filled_bytes < LITTLE_BYTES)
        return publisher->responsive ? 7 * EIGHTH : 6 * EIGHTH;
    if (publisher->filled_bytes < LITTLE_BYTES)
        return publisher->responsive ? 5 * EIGHTH : 3 * EIGHTH;
    return publisher->responsive ? 4 * EIGHTH : EIGHTH;
}

/* A request that is pulled is filled only while its poll is answered. */
bool scheduler_lacks_memory(const struct scheduler *scheduler,
                            const struct delivery_publisher *publisher)
{
    return scheduler->filled_bytes + BOUND_FILLED_TEMPLATE > limit_of(publisher) &&
           !publisher->is_pulled && pipeline_options(publisher->pipeline)->body_template.length > 0;
}

uint64_t scheduler_memory_wake_ms(const struct scheduler *scheduler,
                                  const struct delivery_publisher *publisher, uint64_t now_ms)
{
    return scheduler_lacks_memory(scheduler, publisher) && pipeline_has_ready(publisher->pipeline)
               ? now_ms + LOOK_MS
               : 0;
}

void scheduler_count_filled(struct scheduler *scheduler, struct delivery_publisher *publisher,
                            size_t bytes)
{
    scheduler->filled_bytes += bytes - publisher->filled_bytes;
    publisher->topic->filled_bytes += bytes - publisher->filled_bytes;
    publisher->filled_bytes = bytes;
}
