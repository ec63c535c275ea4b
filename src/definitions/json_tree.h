/* json_tree.h - reads any JSON into jansson's values, and writes it back without loss.
 *
 * The API accepts and returns what jansson's own reader refuses or rounds: integers beyond
 * 64 bits, 1e309, long fractions, U+0000 in a name, half a surrogate pair. Such a value or
 * name is kept verbatim: as a string that holds its JSON behind a byte that UTF-8 never has.
 * Every number that is no 64-bit integer is kept so. Copying and comparing work as usual,
 * but only json_tree_text() can write such a tree. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_JSON_TREE_H
#define POSTOFFICE_DEFINITIONS_JSON_TREE_H

#include "base/error.h"
#include "base/slice.h"

#include <jansson.h>
#include <stdbool.h>

/* Returns the one value of the text, or NULL. The error names line and column; it may be
 * NULL. `unique` refuses a name that an object has twice; otherwise the last one counts. */
json_t *json_tree_read(struct slice text, bool unique, struct error *error);

/* Return the value as JSON, on one line or indented. The caller frees it. NULL gives NULL. */
char *json_tree_text(const json_t *value);
char *json_tree_indented(const json_t *value);

/* Returns the JSON that a string or a name stands for; NULL: it is a plain one, or NULL. */
const char *json_tree_verbatim(const char *text);

#endif
