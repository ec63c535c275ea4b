/* backoff.h - the time between two attempts:
 *
 *     min(retry_seconds_max, retry_seconds * 2^(attempts - 1)), +-10 %
 *
 * The jitter spreads the retries of messages that failed together.
 * Thread: any. */
#ifndef POSTOFFICE_DELIVERY_BACKOFF_H
#define POSTOFFICE_DELIVERY_BACKOFF_H

#include "base/jitter.h"

/* Returns milliseconds, at least 1, after so many attempts (from 1). `random` is any number; equal
 * numbers give equal results. */
uint64_t backoff_ms(uint32_t retry_seconds, uint32_t retry_seconds_max, uint32_t attempts,
                    uint64_t random);

/* Returns an upper bound of backoff_ms(). */
static inline uint64_t backoff_ms_max(uint32_t retry_seconds_max)
{
    return (uint64_t)retry_seconds_max * 1100u + 1;
}

#endif
