/* filter_index.h - lets all filters of a topic share one pass over a payload.
 *
 * A topic's *index* has the JSON pointers of all its filters. The first filter that needs a message's
 * payload looks up all of them, and notes where their values lie. The other filters read only their
 * own values, so they need not even fetch the rest of the payload from the store.
 *
 * All topics keep these *places* in one table of a fixed size, in which a new entry overwrites an old
 * one. It holds offsets, and no bytes of a message. A filter whose places are gone looks them up
 * again. A filter whose pointers did not fit into the index (BOUND_INDEXED_POINTERS) parses the
 * payload itself. The result is always that of filter_match().
 *
 * Thread: one creates and counts references; any may match. */
#ifndef POSTOFFICE_STORAGE_MODEL_FILTER_INDEX_H
#define POSTOFFICE_STORAGE_MODEL_FILTER_INDEX_H

#include "storage/model/filter.h"

struct filter_places;
struct filter_index;

struct filter_places *filter_places_new(void);
void filter_places_unref(struct filter_places *places); /* NULL is fine. */

/* Returns an empty index, which takes a reference to the table. */
struct filter_index *filter_index_new(struct filter_places *places);
/* Adds a filter's pointers, before the index is first used. The filter may be NULL. */
void filter_index_add(struct filter_index *index, const struct filter *filter);
/* Both functions accept NULL. */
struct filter_index *filter_index_ref(struct filter_index *index);
void filter_index_unref(struct filter_index *index);

/* A message's payload, in memory or in the store. */
struct filter_payload {
    uint64_t id; /* Equal ids must mean equal payloads. */
    struct slice bytes;
    /* If this is set, `bytes` has only the length. It returns a part that stays valid until the next
     * call, or false if that cannot be read. */
    bool (*read)(void *context, size_t from, size_t length, struct slice *ret_part);
    void *context;
    size_t parsed; /* Grows by the bytes that are parsed to find values. */
};

/* Works like filter_match(). The index may be NULL. */
bool filter_index_match(const struct filter_index *index, const struct filter *filter,
                        struct slice attributes, struct filter_payload *payload);
/* Looks up the places if they are missing. Returns how many bytes of the payload the filter will
 * examine. */
size_t filter_index_prepare(const struct filter_index *index, const struct filter *filter,
                            struct filter_payload *payload);

#endif
