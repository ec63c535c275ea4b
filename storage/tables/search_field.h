/* search_field.h - compares a value of a payload with a search text.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_SEARCH_FIELD_H
#define POSTOFFICE_STORAGE_SEARCH_FIELD_H

#include "base/json_pointer.h"
#include "base/json_scan.h"

/* Compares a string by its text, decoded or as written between the quotes, and any other value by
 * its JSON text. */
bool field_equals(const struct json_value *value, struct slice text);

/* Returns whether the payload contains the text, as published or with its escapes decoded: many
 * clients escape all that is not ASCII. Overwrites `readable`. */
bool payload_has_text(struct slice payload, struct slice text, struct encoder *readable);
/* Does the same, but white space around JSON's punctuation does not count. */
bool payload_has_piece(struct slice payload, struct slice text, struct encoder *readable);

/* field_texts() returns the one or two texts that the value is equal to. They are borrowed or in
 * the arena. */
enum { FIELD_TEXTS_MAX = 2 };
uint32_t field_texts(const struct json_value *value, struct arena *arena,
                     struct slice ret_texts[FIELD_TEXTS_MAX]);

#endif
