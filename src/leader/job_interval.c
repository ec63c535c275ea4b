#include "job_interval.h"

enum {
    INTERVALS_PER_SCAN = 100,
    /* A short scan counts so long: it also wakes a reader and the loop twice. */
    SCAN_US_MIN = 1000,
};

void job_interval_add_scan(struct job_interval *interval, uint64_t took_us, bool found)
{
    if (!found)
        interval->idle_scan_us += SCAN_US_MIN > took_us ? SCAN_US_MIN : took_us;
}

uint64_t job_interval_ms(const struct job_interval *interval, uint64_t ms_min)
{
    uint64_t ms = interval->idle_scan_us * INTERVALS_PER_SCAN / 1000;
    return ms > ms_min ? ms : ms_min;
}
