/* activity.h - what a publisher is doing at the moment. */
#ifndef POSTOFFICE_HTTP_ACTIVITY_H
#define POSTOFFICE_HTTP_ACTIVITY_H

#include "storage/model/model.h"

/* Only the leader's delivery knows these values. The store does not keep them. */
struct publisher_activity {
    /* The values are known. If not, this node does not deliver, and the API shows the rates as
     * null. */
    bool known;
    uint32_t in_flight;
    /* With `batch`, the messages in the requests in flight, without the first of each request. */
    uint32_t followers;
    /* How many messages the publisher sends at once, if max_in_flight allows more; otherwise 0. */
    uint32_t narrowed_to;
    bool
        has_long_jobs; /* It is narrowed because requests take long, and max_in_flight has its default. */
    bool awaits_handshake; /* A request waits until the node has time for its TLS handshake. */
    bool has_connected;    /* A request is in flight, and the last that tried has connected. */
    bool has_scaled;       /* Concurrent requests have not slowed the target down. */
    bool rejects_batches;  /* The last failure was an error response to several messages. */
    double rate_per_second;
    double published_per_second;
    double latency_ms; /* The mean latency; negative: there were no requests lately. */
    uint64_t next_attempt_ms;
    /* When a rate limit or a throttle next lets the publisher send; 0: neither holds it back. */
    uint64_t limited_until_ms;
    /* The rate to which the target has throttled the publisher; 0: the limit is the publisher's
     * own. */
    double paced_per_second;
    /* Since when nobody has polled the publisher's pull:// target; 0: its receiver is not
     * absent. */
    uint64_t absent_ms;
    struct backend_outcomes {
        uint64_t by_class[ATTEMPT_EXPIRED + 1]; /* The attempts, by enum attempt_class. */
        uint64_t dead;
        uint64_t ambiguous;
        uint64_t doubtful;
        uint64_t superseded;
        uint64_t circuits;
    } outcomes; /* The counts since this node began to deliver. */
    struct backend_histogram {
        const uint32_t *bounds_ms; /* The bounds of the `bucket_count` buckets. */
        const uint64_t *buckets;   /* The count in each bucket, not cumulative. */
        uint32_t bucket_count;
        uint64_t count;
        uint64_t sum_ms;
    } delivery, end_to_end;
};

#endif
