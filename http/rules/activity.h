/* activity.h - what a publisher is doing at the moment. */
#ifndef POSTOFFICE_HTTP_ACTIVITY_H
#define POSTOFFICE_HTTP_ACTIVITY_H

#include "storage/model/model.h"

/* Only the leader's delivery knows these values. The store does not keep them. */
struct publisher_activity {
    bool known; /* False: this node does not deliver; rates are null. */
    uint32_t in_flight;
    uint32_t followers; /* With `batch`, the messages in those requests beyond the first of each. */
    bool awaits_handshake; /* One of them waits until the node has time for its TLS handshake. */
    bool has_scaled;       /* Concurrent requests have not slowed the target down. */
    double rate_per_second;
    double published_per_second;
    double latency_ms; /* This is the mean; negative: there were no requests lately. */
    uint64_t next_attempt_ms;
    uint64_t limited_until_ms; /* A rate holds the publisher until then; 0: none does. */
    double paced_per_second;   /* That rate, if it is the target's; 0: it is the publisher's own. */
    uint64_t absent_ms;        /* Nobody has polled its pull:// target since then; 0: not so. */
    struct backend_outcomes {
        uint64_t by_class[ATTEMPT_EXPIRED + 1]; /* enum attempt_class */
        uint64_t dead;
        uint64_t ambiguous;
        uint64_t doubtful;
        uint64_t superseded;
        uint64_t circuits;
    } outcomes; /* They are counted since this node began to deliver. */
    struct backend_histogram {
        const uint32_t *bounds_ms; /* There are `bucket_count` bounds. */
        const uint64_t *buckets;   /* They are not cumulative. */
        uint32_t bucket_count;
        uint64_t count;
        uint64_t sum_ms;
    } delivery, end_to_end;
};

#endif
