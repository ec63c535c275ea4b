/* hint_filter.h - a Bloom filter for the hashes of one group of hints (idempotency_index.h).
 *
 * It never denies a hash that was added. All bits of a hash lie in one word, so that a test misses
 * the processor's cache only once.
 * Thread: one. */
#ifndef POSTOFFICE_STORAGE_HINT_FILTER_H
#define POSTOFFICE_STORAGE_HINT_FILTER_H

#include <stddef.h>
#include <stdint.h>

/* The hashes of a group differ only in so many low bits. */
enum { HINT_GROUP_SHIFT = 24 };

/* A zeroed filter is not built: it may have any hash, and adding one does nothing. */
struct hint_filter {
    uint64_t *words;
    size_t count;
};

/* Builds an empty filter for about so many hashes. More only make it less selective. */
void hint_filter_init(struct hint_filter *filter, size_t hashes);
void hint_filter_close(struct hint_filter *filter);

void hint_filter_add(struct hint_filter *filter, uint32_t hash);
bool hint_filter_may_have(const struct hint_filter *filter, uint32_t hash);
/* Asks the processor for the hash's word. */
void hint_filter_prefetch(const struct hint_filter *filter, uint32_t hash);

#endif
