/* slice_parse.h - takes slices of text apart. Results point into the input.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_SLICE_PARSE_H
#define POSTOFFICE_BASE_SLICE_PARSE_H

#include "base/slice.h"

/* Returns the text without ASCII white space at either end. */
struct slice slice_trim(struct slice text);

/* Returns the text before the first separator, or all of it if there is none. Removes that
 * text and the separator from *rest. */
struct slice slice_take_until(struct slice *rest, char separator);

/* Removes the prefix if the text begins with it, ignoring case. Returns whether it did. */
bool slice_take_prefix(struct slice *text, const char *prefix);

#endif
