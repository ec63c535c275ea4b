/* jitter.h - random numbers that spread retries over time. They are not for secrets.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_JITTER_H
#define POSTOFFICE_BASE_JITTER_H

#include <stdint.h>

/* Returns the next number of a xorshift64* sequence. Expects a state other than 0. */
static inline uint64_t random_next(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return *state * 2685821657736338717u;
}

#endif
