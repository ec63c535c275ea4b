#include "forward_reading.h"

enum { TELL_MS = PULL_READING_MS / 2 };

bool forward_reading_begin(struct forward_reading *reading, uint64_t now_ms)
{
    reading->tells = !reading->was_late;
    reading->began_ms = reading->told_ms = now_ms;
    reading->gap_ms = 0;
    return reading->tells;
}

uint64_t forward_reading_due_ms(const struct forward_reading *reading)
{
    return reading->tells ? reading->told_ms + TELL_MS : 0;
}

void forward_reading_told(struct forward_reading *reading, uint64_t now_ms)
{
    if (reading->gap_ms < now_ms - reading->told_ms)
        reading->gap_ms = now_ms - reading->told_ms;
    reading->told_ms = now_ms;
}

void forward_reading_end(struct forward_reading *reading, size_t bytes, uint64_t now_ms)
{
    forward_reading_told(reading, now_ms);
    uint64_t allowed_ms = reading->began_ms + pull_allowance_ms(bytes);
    uint64_t renewed_ms = now_ms - reading->gap_ms + PULL_READING_MS;
    if (bytes > PULL_QUICK_BYTES)
        reading->was_slow = now_ms > reading->began_ms + PULL_READING_MS;
    reading->was_late &= reading->was_slow;
    reading->allowed_ms = allowed_ms;
    reading->renewed_ms = reading->tells && renewed_ms < allowed_ms ? renewed_ms : allowed_ms;
}

void forward_reading_late(struct forward_reading *reading)
{
    reading->was_late = reading->was_slow;
}
