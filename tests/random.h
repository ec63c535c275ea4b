/* random.h - seeded random numbers for tests (splitmix64): the same on every machine. */
#ifndef POSTOFFICE_TESTS_RANDOM_H
#define POSTOFFICE_TESTS_RANDOM_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

static inline uint64_t random_number(uint64_t *state)
{
    uint64_t z = (*state += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

/* Returns a number from 0 to below - 1. */
static inline uint32_t random_below(uint64_t *state, uint32_t below)
{
    return (uint32_t)(random_number(state) % below);
}

/* Returns and prints the seed: POSTOFFICE_SEED, or the default. */
static inline uint64_t random_seed(uint64_t default_seed)
{
    const char *text = getenv("POSTOFFICE_SEED");
    uint64_t seed = text == NULL ? default_seed : strtoull(text, NULL, 10);
    printf("POSTOFFICE_SEED=%llu\n", (unsigned long long)seed);
    return seed;
}

#endif
