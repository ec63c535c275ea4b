/* json_tree.h - reads any JSON into jansson's values, and writes it back without loss.
 *
 * The API accepts and returns JSON that jansson's own reader refuses or rounds: integers beyond 64
 * bits, 1e309, long fractions, U+0000 in a name, half a surrogate pair. Such a value or name, and
 * every number that is not a 64-bit integer, is kept verbatim: as a string with the byte 0xff,
 * which UTF-8 never has, followed by its JSON. Copying and comparing work as usual, but only this
 * module can write such a tree. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_JSON_TREE_H
#define POSTOFFICE_DEFINITIONS_JSON_TREE_H

#include "base/error.h"
#include "base/slice.h"

#include <jansson.h>

/* Parses one JSON value, or returns NULL. `error` may be NULL; it names the line and column.
 * `unique` refuses duplicate names in an object; otherwise the last one counts. */
json_t *json_tree_read(struct slice text, bool unique, struct error *error);

/* Return the value as JSON, on one line or indented. The caller frees it. NULL gives NULL. */
char *json_tree_text(const json_t *value);
char *json_tree_indented(const json_t *value);

/* Returns the JSON that a verbatim string or name holds, or NULL for any other. */
const char *json_tree_verbatim(const char *text);

#endif
