/* ranges.h - a set of positions, stored as a few ranges. If the set would need more than
 * RANGES_MAX, a short range is forgotten.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_RANGES_H
#define POSTOFFICE_STORAGE_MODEL_RANGES_H

#include "base/serialize.h"

enum { RANGES_MAX = 8 };

struct range {
    uint64_t from; /* The first position; `upto` is the last. */
    uint64_t upto;
};

struct ranges {
    uint32_t count;
    struct range all[RANGES_MAX]; /* The ranges, ascending and disjoint. */
};

void ranges_serialize(struct serializer *s, struct ranges *ranges);
/* Returns the range that has the position, or NULL. */
const struct range *ranges_find(const struct ranges *ranges, uint64_t position);
/* Adds all positions up to this one. */
void ranges_add_upto(struct ranges *ranges, uint64_t upto);
/* Removes the positions from `from` to `upto`. Returns whether the set had any of them. */
bool ranges_remove(struct ranges *ranges, uint64_t from, uint64_t upto);

#endif
