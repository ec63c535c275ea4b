#include "storage/tables/hint_filter.h"

#include "base/bounds.h"
#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    HASHES_A_WORD = 8, /* About 3 % of other hashes then pass. */
    WORDS_MAX = (BOUND_HINT_FILTERS_BYTES >> (32 - HINT_GROUP_SHIFT)) / sizeof(uint64_t),
};

/* The words are in the order of the hashes, so that a filter is built from end to end. */
static uint64_t *word_of(const struct hint_filter *filter, uint32_t hash)
{
    return &filter->words[hash % (1u << HINT_GROUP_SHIFT) * filter->count >> HINT_GROUP_SHIFT];
}

/* Chooses four bits. The product mixes in the hash's low bits, which differ within a word. */
static uint64_t bits_of(uint32_t hash)
{
    const uint64_t one = 1;
    uint64_t mixed = hash * UINT64_C(0x9e3779b97f4a7c15) >> 40;
    return one << mixed % 64 | one << (mixed >> 6) % 64 | one << (mixed >> 12) % 64 |
           one << (mixed >> 18);
}

void hint_filter_init(struct hint_filter *filter, size_t hashes)
{
    filter->count = MIN(hashes / HASHES_A_WORD + 1, WORDS_MAX);
    filter->words = memory_new_zeroed(filter->count, sizeof *filter->words);
}

void hint_filter_close(struct hint_filter *filter)
{
    free(filter->words);
    *filter = (struct hint_filter){0};
}

void hint_filter_add(struct hint_filter *filter, uint32_t hash)
{
    if (filter->words != NULL)
        *word_of(filter, hash) |= bits_of(hash);
}

bool hint_filter_may_have(const struct hint_filter *filter, uint32_t hash)
{
    return filter->words == NULL || (~*word_of(filter, hash) & bits_of(hash)) == 0;
}

void hint_filter_prefetch(const struct hint_filter *filter, uint32_t hash)
{
    if (filter->words != NULL)
        __builtin_prefetch(word_of(filter, hash));
}
