/* naive_compare.h - what the comparisons with the naive model share. */
#ifndef POSTOFFICE_TESTS_STORAGE_NAIVE_COMPARE_H
#define POSTOFFICE_TESTS_STORAGE_NAIVE_COMPARE_H

#include "naive.h"

struct comparison {
    const struct naive *naive;
    struct view *view;
    struct arena *arena;
    char *words; /* The first difference. */
    size_t words_size;
};

bool naive_same(const struct comparison *c, const char *what, uint32_t id, uint64_t position,
                uint64_t store, uint64_t naive);

/* Leaves the function at a difference. */
#define SAME(what, id, position, store, naive)                                                     \
    do {                                                                                           \
        if (!naive_same(c, what, id, position, (uint64_t)(store), (uint64_t)(naive)))              \
            return false;                                                                          \
    } while (0)

/* What the store counts, however it was asked. */
bool naive_topic_counts_equal(const struct comparison *c, const struct topic *got);
bool naive_publisher_counts_equal(const struct comparison *c, uint32_t id,
                                  const struct publisher_counts *got);

/* Compares what explains a filtered delivery with the later messages of its key. */
bool naive_successor_equal(const struct comparison *c, uint32_t publisher_id, uint64_t id,
                           const struct explain *got);
/* Returns whether the index of keys has all messages that collapse_seconds needs. */
bool naive_keys_are_indexed(const struct comparison *c);

/* When the oldest message that waits there came; 0: none does. */
uint64_t naive_oldest(const struct naive *naive, uint32_t publisher_id);
/* Compares a list of publishers by a random filter and order, page by page. */
bool naive_publisher_list_equal(const struct comparison *c, uint64_t *random);

#endif
