/* flow.h - counts the traffic of each publisher and topic between two calls of flows_take().
 *
 * Publishing costs nothing per publisher, because a publisher's arrivals follow from its topic's
 * counter (progress.h).
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_FLOW_H
#define POSTOFFICE_STORAGE_FLOW_H

#include <stddef.h>
#include <stdint.h>

struct store;
struct topic_state;

struct flow {
    uint32_t topic_id;     /* The topic's id; 0: the flow is a publisher's. */
    uint32_t publisher_id; /* The publisher's id; 0: the flow is a topic's. */
    /* The new messages. For a publisher, those that it has filtered out so far do not count. */
    uint64_t published;
    uint64_t delivered;
    uint64_t failed;      /* Failed attempts. */
    uint64_t dead;        /* Deliveries that became dead or ambiguous. */
    uint64_t duration_ms; /* The total duration of all attempts. */
    uint64_t backlog;     /* The current backlog, not its change. */
};

/* The counters of one topic or publisher in struct store. */
struct flow_state {
    struct flow since; /* The counts since the last flows_take(). */
    uint64_t arrived;  /* The total number of arrived messages at the last flows_take(). */
    uint64_t backlog;  /* The backlog at the last flows_take(). */
};

/* The topics that have changed since the last flows_take(), or whose publishers have. Only these
 * are visited, so idle topics cost nothing. */
struct flowing {
    uint32_t *ids;
    size_t count;
    size_t capacity;
};

/* Notes that the topic or one of its publishers has changed. */
void flows_note(struct store *store, struct topic_state *topic);
/* Starts counting, after the store was opened. */
void flows_begin(struct store *store);
/* Returns the flows that had traffic or whose backlog has changed, and their number. The caller
 * frees them. */
struct flow *flows_take(struct store *store, uint32_t *ret_count);

#endif
