/* ranges.h - a set of positions as a few ranges. When it needs too many, it forgets a short one.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_RANGES_H
#define POSTOFFICE_STORAGE_MODEL_RANGES_H

#include "base/serialize.h"

enum { RANGES_MAX = 8 };

struct range {
    uint64_t from; /* Both are included. */
    uint64_t upto;
};

struct ranges {
    uint32_t count;
    struct range all[RANGES_MAX]; /* Ascending and disjoint. */
};

void ranges_serialize(struct serializer *s, struct ranges *ranges);
/* Returns the range that has the position, or NULL. */
const struct range *ranges_find(const struct ranges *ranges, uint64_t position);
/* Adds all positions up to this one. */
void ranges_add_upto(struct ranges *ranges, uint64_t upto);
/* Returns whether the set had any of these positions. */
bool ranges_remove(struct ranges *ranges, uint64_t from, uint64_t upto);

#endif
