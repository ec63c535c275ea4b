#include "inbox_delay.h"

#include "clock_leaps.h"

#include <sys/param.h>

/* A log that has adopted a clock's jump would hold all webhooks until the real time has caught up. */
uint64_t inbox_delay_start_ms(uint64_t own_ms, uint64_t log_ms)
{
    return log_ms > own_ms + CLOCK_LEAP_MS_MIN ? own_ms : MAX(own_ms, log_ms);
}

static uint64_t delayed_ms(const struct inbox_options *inbox, uint64_t start_ms)
{
    return start_ms + inbox->delay_seconds * UINT64_C(1000);
}

uint64_t inbox_delay_due_ms(const struct inbox_options *inbox, const struct message *webhook,
                            uint64_t start_ms, bool others_wait)
{
    uint64_t due_ms = delayed_ms(inbox, start_ms);
    if (webhook->key.length > 0 && inbox->not_before_ms != 0) {
        due_ms = MAX(due_ms, inbox->not_before_ms);
        if (others_wait)
            due_ms = MAX(due_ms, inbox_delay_soonest_ms(start_ms));
    }
    return due_ms > start_ms ? due_ms : 0;
}

uint64_t inbox_delay_latest_ms(const struct inbox_options *inbox, uint64_t log_ms)
{
    return MAX(delayed_ms(inbox, log_ms), inbox->not_before_ms);
}
