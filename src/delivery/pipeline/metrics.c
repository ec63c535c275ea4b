#include "metrics.h"

enum { WINDOW_MS = 5000, MINUTE_MS = 60000 };

const uint32_t metrics_bounds_ms[METRICS_BUCKETS] = {1,   2,   5,    10,   25,    50,    100,
                                                     250, 500, 1000, 2500, 10000, 60000, 600000};

void histogram_add(struct histogram *histogram, uint64_t ms)
{
    histogram->count++;
    histogram->sum_ms += ms;
    for (int i = 0; i < METRICS_BUCKETS; i++) {
        if (ms <= metrics_bounds_ms[i]) {
            histogram->buckets[i]++;
            return;
        }
    }
}

void delivery_rate_add(struct delivery_rate *rate, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - rate->began_ms;
    if (passed_ms >= WINDOW_MS) {
        rate->count_before = passed_ms < 2 * WINDOW_MS ? rate->count : 0;
        rate->count = 0;
        rate->began_ms = now_ms;
    }
    rate->count++;
}

double delivery_rate_per_second(const struct delivery_rate *rate, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - rate->began_ms;
    if (passed_ms >= 2 * WINDOW_MS)
        return 0;
    uint64_t left_ms = WINDOW_MS - passed_ms % WINDOW_MS;
    /* The part of the previous window that still counts. */
    double share = (double)left_ms / WINDOW_MS;
    double count =
        passed_ms < WINDOW_MS ? rate->count_before * share + rate->count : rate->count * share;
    return count * 1000 / WINDOW_MS;
}

/* Moves on to the next minute if one has passed. If the clock was set back, the unsigned
 * difference is large, and the count starts afresh. */
static void turn_minute(struct throttled_rate *rate, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - rate->minute_ms;
    if (passed_ms < MINUTE_MS)
        return;
    bool is_next = passed_ms < 2 * MINUTE_MS;
    rate->began_ms = is_next ? rate->minute_ms : now_ms;
    rate->minute_ms = is_next ? rate->minute_ms + MINUTE_MS : now_ms;
    rate->count = is_next ? rate->minute_count : 0;
    rate->minute_count = 0;
}

void throttled_rate_note(struct throttled_rate *rate, uint64_t now_ms)
{
    if (now_ms - rate->slowed_ms > 5 * MINUTE_MS)
        *rate = (struct throttled_rate){.began_ms = now_ms, .minute_ms = now_ms};
    rate->slowed_ms = now_ms;
    turn_minute(rate, now_ms);
}

void throttled_rate_add(struct throttled_rate *rate, uint64_t now_ms)
{
    turn_minute(rate, now_ms);
    rate->count++;
    rate->minute_count++;
}

double throttled_rate_per_second(const struct throttled_rate *rate, uint64_t now_ms)
{
    struct throttled_rate current = *rate;
    turn_minute(&current, now_ms);
    uint64_t passed_ms = now_ms - current.began_ms;
    return 1000.0 * current.count / (double)(passed_ms < 1000 ? 1000 : passed_ms);
}
