/* slice_parse.h - takes slices of text apart. Results point into the input.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_SLICE_PARSE_H
#define POSTOFFICE_BASE_SLICE_PARSE_H

#include "base/slice.h"

#include <strings.h>

/* Returns whether two texts differ at most in the case of ASCII letters. */
static inline bool slice_equal_ignoring_case(struct slice a, struct slice b)
{
    return a.length == b.length &&
           (a.length == 0 ||
            strncasecmp((const char *)a.data, (const char *)b.data, a.length) == 0);
}

static inline bool slice_is_word(struct slice text, const char *word)
{
    return slice_equal_ignoring_case(text, slice_text(word));
}

static inline struct slice slice_after(struct slice text, size_t length)
{
    return slice_of(text.data + length, text.length - length);
}

/* Returns whether the text contains the part, ignoring the case of ASCII letters. */
bool slice_has_part(struct slice text, struct slice part);

/* Returns the text without ASCII white space at either end. */
struct slice slice_trim(struct slice text);

/* Returns the text before the first separator, or all of it if there is none. Removes that text and
 * the separator from *rest. */
struct slice slice_take_until(struct slice *rest, char separator);

/* Removes the prefix if the text begins with it, ignoring case. Returns whether it did. */
bool slice_take_prefix(struct slice *text, const char *prefix);

#endif
