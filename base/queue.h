/* queue.h - a first-in first-out queue between threads, with intrusive items.
 *
 * A consumer can take all items at once, so that it locks once per batch. The queue has no bound of
 * its own: producers count their items in flight and refuse more than the limits in bounds.h.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_QUEUE_H
#define POSTOFFICE_BASE_QUEUE_H

#include "base/list.h"

#include <pthread.h>
#include <stdint.h>

struct queue_item {
    STAILQ_ENTRY(queue_item) next;
};
STAILQ_HEAD(queue_items, queue_item);

struct queue {
    pthread_mutex_t mutex;
    pthread_cond_t filled;
    struct queue_items items;
    bool ended;
    bool nudged;
};

void queue_init(struct queue *queue);
/* Expects an empty queue that no thread uses. */
void queue_close(struct queue *queue);

/* Appends an item and wakes a thread in queue_wait(). Returns whether the queue was empty, so that
 * other kinds of consumers can be woken. */
bool queue_push(struct queue *queue, struct queue_item *item);
/* The same without waking a thread: it finds the item at its deadline. */
bool queue_push_quietly(struct queue *queue, struct queue_item *item);
/* Appends all items of a list without waking a thread. Returns whether they are the only ones in
 * the queue; false if there were none. */
bool queue_push_all(struct queue *queue, struct queue_items *from);
/* Moves all items to the end of a list. */
void queue_take(struct queue *queue, struct queue_items *to);
/* Takes the first item, or returns NULL. For pools of threads. */
struct queue_item *queue_take_one(struct queue *queue);
/* Waits until there is an item or the queue is ended, at most until `deadline_ns` on
 * CLOCK_MONOTONIC (0: no deadline). Returns false once the queue is ended and empty. */
bool queue_wait(struct queue *queue, uint64_t deadline_ns);
/* Makes the current or next queue_wait() return immediately. */
void queue_nudge(struct queue *queue);
/* Declares that no more items will come, and wakes all threads. */
void queue_end(struct queue *queue);

/* Removes the first item of a list, or returns NULL. */
static inline struct queue_item *queue_items_pop(struct queue_items *items)
{
    struct queue_item *first = STAILQ_FIRST(items);
    if (first != NULL)
        STAILQ_REMOVE_HEAD(items, next);
    return first;
}

#endif
