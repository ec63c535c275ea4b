/* event_queue.h - the retries and answers of a simulated sender, in the order of their times. */
#ifndef POSTOFFICE_TESTS_EVENT_QUEUE_H
#define POSTOFFICE_TESTS_EVENT_QUEUE_H

#include <stddef.h>
#include <stdint.h>

struct trial_event {
    uint64_t at_ms;
    uint64_t id; /* The position of a retry, or the token of a request. */
    uint32_t order;
    uint32_t duration_ms;
    uint32_t retry_after_ms;
    uint16_t status;
    uint8_t class;
};

/* A heap, with the earliest on top. */
struct event_queue {
    struct trial_event *events;
    uint32_t count;
    size_t capacity;
};

void event_queue_push(struct event_queue *queue, struct trial_event event);
/* Expects a queue that is not empty. */
struct trial_event event_queue_pop(struct event_queue *queue);
/* Returns 0 if the queue is empty. */
uint64_t event_queue_first_ms(const struct event_queue *queue);

#endif
