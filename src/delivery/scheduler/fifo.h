/* fifo.h - a queue with intrusive entries, in which an entry stands at most once.
 * Thread: one at a time. */
#ifndef POSTOFFICE_DELIVERY_FIFO_H
#define POSTOFFICE_DELIVERY_FIFO_H

#include "base/list.h"

/* Zero-initialised: not queued. Stands in one queue at a time. */
struct fifo_entry {
    TAILQ_ENTRY(fifo_entry) link;
    bool queued;
};

/* TAILQ_INIT() makes an empty one. */
TAILQ_HEAD(fifo, fifo_entry);

/* Appends the entry, unless it is queued already. */
static inline void fifo_push(struct fifo *fifo, struct fifo_entry *entry)
{
    if (entry->queued)
        return;
    entry->queued = true;
    TAILQ_INSERT_TAIL(fifo, entry, link);
}

/* Removes the entry, if it is queued. */
static inline void fifo_remove(struct fifo *fifo, struct fifo_entry *entry)
{
    if (!entry->queued)
        return;
    entry->queued = false;
    TAILQ_REMOVE(fifo, entry, link);
}

/* Removes and returns the first entry, or returns NULL. */
static inline struct fifo_entry *fifo_pop(struct fifo *fifo)
{
    struct fifo_entry *entry = TAILQ_FIRST(fifo);
    if (entry != NULL)
        fifo_remove(fifo, entry);
    return entry;
}

#endif
