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

static uint64_t passed_ms(const struct log_clock *clock, uint64_t now_ms)
{
    return clock->log_ms + (now_ms - clock->since_ms);
}

static bool is_too_far(const struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms)
{
    bool in_doubt = clock->verdict == CLOCK_DISPUTED || clock->verdict == CLOCK_UNHEARD;
    uint64_t step_ms = clock->first && !in_doubt ? LOG_CLOCK_FIRST_STEP_MS : LOG_CLOCK_STEP_MS;
    return clock->log_ms != 0 && wall_ms > passed_ms(clock, now_ms) + step_ms;
}

static bool is_believed(const struct log_clock *clock, uint64_t now_ms)
{
    uint64_t ms = clock->verdict == CLOCK_AGREED ? LOG_CLOCK_AGREED_MS : LOG_CLOCK_STANDS_MS;
    return clock->verdict != CLOCK_DISPUTED && now_ms - clock->ahead_ms >= ms;
}

void log_clock_watch(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms)
{
    bool was_ahead = clock->ahead;
    clock->ahead = is_too_far(clock, wall_ms, now_ms);
    if (!clock->ahead)
        return;
    if (!was_ahead)
        clock->log_ms++; /* Nothing that came before has a time of the hold. */
    if (!was_ahead || distance(wall_ms - now_ms, clock->apart_ms) > SAME_MS) {
        clock->apart_ms = wall_ms - now_ms;
        clock->ahead_ms = now_ms;
    }
    if (is_believed(clock, now_ms)) {
        clock->ahead = false;
        log_clock_note(clock, wall_ms, now_ms);
    }
}

uint64_t log_clock_time(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms)
{
    if (!clock->ahead)
        log_clock_watch(clock, wall_ms, now_ms);
    if (clock->ahead)
        return passed_ms(clock, now_ms);
    clock->first = false;
    log_clock_note(clock, wall_ms, now_ms);
    return wall_ms;
}
