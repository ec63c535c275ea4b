/* json_lookup.h - finds the values at many JSON pointers in one pass over the text.
 *
 * The results are those of json_pointer_find(). The pointers are sorted, so that a member of an
 * object costs one binary search, however many pointers there are.
 * Thread: any. Values borrow from the text. */
#ifndef POSTOFFICE_BASE_JSON_LOOKUP_H
#define POSTOFFICE_BASE_JSON_LOOKUP_H

#include "base/json_pointer.h"

struct json_lookup {
    const struct json_token *tokens;
    uint32_t depth;
    uint32_t number; /* The index of its result. */
};

/* Sorted lookups whose pointers have the same first `depth` tokens. Those that end there come
 * first. */
struct json_lookups {
    const struct json_lookup *begin;
    const struct json_lookup *end;
    uint32_t depth;
};

/* Sorts the array, and returns all of it. */
struct json_lookups json_lookups_sort(struct json_lookup *array, size_t count);
/* Returns those whose next token is this name. */
struct json_lookups json_lookups_below(struct json_lookups group, struct slice name);
/* Returns the first one that has no further token, or NULL. */
const struct json_lookup *json_lookups_here(struct json_lookups group);

/* Sets one result for each lookup, which is empty if there is no such value. Returns false if the
 * text is not JSON. */
bool json_lookups_run(struct json_lookups all, struct slice json, struct slice *ret_values);

#endif
