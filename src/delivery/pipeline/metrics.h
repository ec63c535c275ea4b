/* metrics.h - counts, histograms and the rate of one publisher's deliveries.
 * Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_METRICS_H
#define POSTOFFICE_DELIVERY_METRICS_H

#include "storage/model/model.h"

enum { METRICS_BUCKETS = 14, METRICS_CLASSES = ATTEMPT_EXPIRED + 1 };

/* Upper bounds in milliseconds. Higher values appear only in the sum and the count. */
extern const uint32_t metrics_bounds_ms[METRICS_BUCKETS];

struct histogram {
    uint64_t buckets[METRICS_BUCKETS]; /* Not cumulative. */
    uint64_t count;
    uint64_t sum_ms;
};

struct delivery_metrics {
    uint64_t outcomes[METRICS_CLASSES]; /* By enum attempt_class. */
    uint64_t dead;
    uint64_t ambiguous;
    uint64_t doubtful;           /* Requests marked as maybe duplicate. */
    uint64_t superseded;         /* Messages that collapse_seconds has skipped. */
    uint64_t circuits;           /* Number of times that the circuit opened. */
    struct histogram delivery;   /* From a request to its response. */
    struct histogram end_to_end; /* From acceptance (or the scheduled time) to success. */
};

void histogram_add(struct histogram *histogram, uint64_t ms);

/* Deliveries over the last seconds: a sliding window, estimated from two fixed ones.
 * Zero-initialised: none. */
struct delivery_rate {
    uint64_t began_ms; /* Of the current window. */
    uint32_t count;
    uint32_t count_before; /* In the window before. */
};

void delivery_rate_add(struct delivery_rate *rate, uint64_t now_ms);
double delivery_rate_per_second(const struct delivery_rate *rate, uint64_t now_ms);

/* Deliveries over the last minute or two, but not from before the target began to say "slower".
 * Zero-initialised: none. */
struct throttled_rate {
    uint64_t slowed_ms; /* When it last said so. */
    uint64_t began_ms;
    uint64_t minute_ms; /* When the current minute began. */
    uint32_t count;     /* Since began_ms. */
    uint32_t minute_count;
};

/* Notes that the target has said "slower". */
void throttled_rate_note(struct throttled_rate *rate, uint64_t now_ms);
void throttled_rate_add(struct throttled_rate *rate, uint64_t now_ms);
double throttled_rate_per_second(const struct throttled_rate *rate, uint64_t now_ms);

#endif
