/* seeds.h - the seeds that a test of laws runs. */
#ifndef POSTOFFICE_TESTS_SEEDS_H
#define POSTOFFICE_TESTS_SEEDS_H

#include <stdint.h>
#include <stdlib.h>

struct seeds {
    uint64_t first, last;
};

/* Returns those of POSTOFFICE_SEED, which is one seed or FIRST-LAST; without it, 1 to `count`. */
static inline struct seeds seeds_chosen(uint64_t count)
{
    char *text = getenv("POSTOFFICE_SEED");
    if (text == NULL)
        return (struct seeds){1, count};
    uint64_t first = strtoull(text, &text, 10);
    return (struct seeds){first, *text == '-' ? strtoull(text + 1, NULL, 10) : first};
}

#endif
