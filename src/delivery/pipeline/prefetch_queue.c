#include "prefetch_queue.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

static bool is_range(const struct prefetched *message)
{
    return message->shared == NULL && !message->discarded;
}

/* Makes room for one more message behind the last one. */
static void make_room(struct prefetch_queue *queue)
{
    if (queue->first + queue->count < queue->capacity)
        return;
    if (queue->first > 0) {
        memmove(queue->array, queue->array + queue->first, queue->count * sizeof *queue->array);
        queue->first = 0;
    }
    if (queue->count == queue->capacity) {
        queue->capacity = queue->capacity == 0 ? 4 : queue->capacity * 2;
        queue->array = memory_resize(queue->array, queue->capacity * sizeof *queue->array);
    }
}

void prefetch_queue_push(struct prefetch_queue *queue, const struct prefetched *message)
{
    if (queue->count > 0 && is_range(message)) {
        struct prefetched *last = &queue->array[queue->first + queue->count - 1];
        if (is_range(last)) {
            last->position = message->position;
            last->examined += message->examined;
            last->superseded += message->superseded;
            return;
        }
    }
    make_room(queue);
    if (message->shared != NULL)
        queue->bytes += shared_message_ref(message->shared)->size;
    queue->array[queue->first + queue->count++] = *message;
}

struct prefetched prefetch_queue_pop(struct prefetch_queue *queue)
{
    assert(queue->count > 0);
    struct prefetched message = queue->array[queue->first++];
    queue->count--;
    queue->bytes -= message.shared != NULL ? message.shared->size : 0;
    return message;
}

void prefetch_queue_remove(struct prefetch_queue *queue, uint32_t i)
{
    struct prefetched *first = &queue->array[queue->first];
    struct prefetched removed = first[i];
    memmove(first + 1, first, i * sizeof *first);
    *first = removed;
    shared_message_unref(prefetch_queue_pop(queue).shared);
}

void prefetch_queue_empty(struct prefetch_queue *queue)
{
    while (queue->count > 0)
        shared_message_unref(prefetch_queue_pop(queue).shared);
    queue->first = 0;
}

void prefetch_queue_close(struct prefetch_queue *queue)
{
    prefetch_queue_empty(queue);
    free(queue->array);
}
