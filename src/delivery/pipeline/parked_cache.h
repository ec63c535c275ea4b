/* parked_cache.h - parked messages of one publisher that are still in memory, so that they need not
 * be read back when their key is free again.
 *
 * All parked messages are in the store. The cache is bounded, and messages that do not fit are read
 * from there.
 * Thread: the loop; no I/O. */
#ifndef POSTOFFICE_DELIVERY_PARKED_CACHE_H
#define POSTOFFICE_DELIVERY_PARKED_CACHE_H

#include "base/bounds.h"
#include "prefetch_queue.h"

/* Zero-initialised: empty. */
struct parked_cache {
    struct prefetched *array; /* Ascending positions. */
    uint32_t count;
    size_t capacity;
    size_t bytes;
};

/* Adds a message and takes a reference of its own, if there is room. */
void parked_cache_add(struct parked_cache *cache, const struct prefetched *message);
/* Removes all messages of a key. Appends those at or behind `from` to the queue and returns true if
 * there are `count`, the number that is parked; returns false if some are missing. */
bool parked_cache_take(struct parked_cache *cache, uint64_t key, uint64_t from, uint64_t count,
                       struct prefetch_queue *queue);
/* Removes a key's messages before this position. */
void parked_cache_drop(struct parked_cache *cache, uint64_t key, uint64_t before);
void parked_cache_empty(struct parked_cache *cache);

#endif
