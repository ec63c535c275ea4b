/* timeline.h - future events, ordered by time and then by when they were scheduled.
 *
 * An event is the head of a heap object. One that belongs to a process (owner) is dropped if that
 * process has ended, and waits while it is paused. */
#ifndef POSTOFFICE_TESTS_SIM_TIMELINE_H
#define POSTOFFICE_TESTS_SIM_TIMELINE_H

#include <stddef.h>
#include <stdint.h>

struct node;

struct event {
    uint64_t due_ms;
    uint64_t sequence;
    /* Takes the object. */
    void (*run)(struct event *event);
    /* Releases what it refers to, before it is freed unrun. May be NULL. */
    void (*drop)(struct event *event);
    struct node *owner; /* NULL: the world's. */
    uint64_t boot;      /* Of the owner. */
};

struct timeline {
    uint64_t now_ms;
    uint64_t sequence;
    uint64_t count; /* Events that have happened. */
    struct event **heap;
    size_t length;
    size_t capacity;
};

void timeline_add(struct timeline *timeline, struct event *event, uint64_t due_ms);
/* Returns the next event that is due by until_ms, and advances the time to it. Without one, returns
 * NULL and advances to until_ms. */
struct event *timeline_next(struct timeline *timeline, uint64_t until_ms);
void event_drop(struct event *event);
void timeline_close(struct timeline *timeline);

#endif
