#include "log_clock.h"

enum { SAME_MS = 2000 }; /* Less than this is no new step of the clock. */

void log_clock_note(struct log_clock *clock, uint64_t log_ms, uint64_t now_ms)
{
    if (log_ms <= clock->log_ms)
        return;
    clock->log_ms = log_ms;
    clock->since_ms = now_ms;
}

static uint64_t distance(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

uint64_t log_clock_time(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms)
{
    uint64_t passed_ms = clock->log_ms + (now_ms - clock->since_ms);
    uint64_t step_ms = clock->first ? LOG_CLOCK_FIRST_STEP_MS : LOG_CLOCK_STEP_MS;
    bool was_ahead = clock->ahead;
    clock->ahead = clock->log_ms != 0 && wall_ms > passed_ms + step_ms;
    if (clock->ahead && (!was_ahead || distance(wall_ms - now_ms, clock->apart_ms) > SAME_MS)) {
        clock->apart_ms = wall_ms - now_ms;
        clock->ahead_ms = now_ms;
    }
    if (clock->ahead && now_ms - clock->ahead_ms < LOG_CLOCK_STANDS_MS)
        return passed_ms;
    clock->first = false;
    clock->ahead = false;
    log_clock_note(clock, wall_ms, now_ms);
    return wall_ms;
}
