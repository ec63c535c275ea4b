/* flow.h - what went through each publisher and topic since the last look.
 *
 * Nothing is written and nothing is counted for a message and publisher that
 * has nothing to do with it: arrivals follow from the topic's counter (hot.h).
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_FLOW_H
#define POSTOFFICE_STORAGE_FLOW_H

#include <stddef.h>
#include <stdint.h>

struct store;
struct topic_state;

struct flow {
    uint32_t topic_id;     /* 0: the flow is a publisher's. */
    uint32_t publisher_id; /* 0: it is a topic's. */
    uint64_t published;    /* Of a publisher: without what its filter excludes,
                            * as far as it was examined. */
    uint64_t delivered;
    uint64_t failed;      /* Attempts. */
    uint64_t dead;        /* Deliveries that became dead or ambiguous. */
    uint64_t duration_ms; /* Of all attempts together. */
    uint64_t backlog;     /* Now. */
};

/* What struct store keeps for each of them. */
struct flow_state {
    struct flow since; /* Counts since the last look. */
    uint64_t arrived;  /* In all, at the last look. */
    uint64_t backlog;  /* At the last look. */
};

/* The topics that have changed since the last look, or whose publishers have. Idle ones
 * are not looked at. */
struct flowing {
    uint32_t *ids;
    size_t count;
    size_t capacity;
};

/* Notes that the topic or one of its publishers has changed. */
void flows_note(struct store *store, struct topic_state *topic);
/* Begins to count, with a store that was just opened. */
void flows_begin(struct store *store);
/* Returns the flows that are not the same as if nothing had happened, and their
 * number. The caller frees them. */
struct flow *flows_take(struct store *store, uint32_t *ret_count);

#endif
