#include "parked_cache.h"

#include "base/memory.h"

#include <stdlib.h>

void parked_cache_add(struct parked_cache *cache, const struct prefetched *message)
{
    size_t size = message->shared->size;
    if (cache->count == BOUND_PARKED_CACHE_MESSAGES ||
        cache->bytes + size > BOUND_PARKED_CACHE_BYTES)
        return;
    cache->array = memory_grow(cache->array, &cache->capacity, cache->count, sizeof *cache->array);
    shared_message_ref(message->shared);
    cache->array[cache->count++] = *message;
    cache->bytes += size;
}

bool parked_cache_take(struct parked_cache *cache, uint64_t key, uint64_t from, uint64_t count,
                       struct prefetch_queue *queue)
{
    uint32_t left = 0;
    uint64_t found = 0;
    for (uint32_t i = 0; i < cache->count; i++) {
        struct prefetched *message = &cache->array[i];
        if (message->key != key) {
            cache->array[left++] = *message;
            continue;
        }
        cache->bytes -= message->shared->size;
        if (message->position >= from) {
            prefetch_queue_push(queue, message);
            found++;
        }
        shared_message_unref(message->shared);
    }
    cache->count = left;
    if (found != count)
        prefetch_queue_empty(queue);
    return found == count;
}

void parked_cache_drop(struct parked_cache *cache, uint64_t key, uint64_t before)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < cache->count; i++) {
        struct prefetched *message = &cache->array[i];
        if (message->key == key && message->position < before) {
            cache->bytes -= message->shared->size;
            shared_message_unref(message->shared);
        } else {
            cache->array[left++] = *message;
        }
    }
    cache->count = left;
}

void parked_cache_empty(struct parked_cache *cache)
{
    for (uint32_t i = 0; i < cache->count; i++)
        shared_message_unref(cache->array[i].shared);
    free(cache->array);
    *cache = (struct parked_cache){0};
}
