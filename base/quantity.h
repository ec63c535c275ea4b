/* quantity.h - numbers as people write them: 90, 90s, 1h30m, 64GiB.
 *
 * The caller names the unit that it wants. A bare number is taken to be in that unit. A number with
 * a unit is converted, and the result must be whole: 500ms is refused where seconds are wanted.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_QUANTITY_H
#define POSTOFFICE_BASE_QUANTITY_H

#include <stdint.h>

enum quantity_unit {
    QUANTITY_PLAIN, /* A number that takes no unit. */
    QUANTITY_MS,
    QUANTITY_SECONDS,
    QUANTITY_BYTES,
};

/* Returns the unit of a flag's value, from its placeholder in --help: "SECONDS" or "S", "MS", or
 * "BYTES". */
enum quantity_unit quantity_unit_of(const char *word);

/* Returns false if the text is not a valid quantity, or is too large. */
bool quantity_parse(const char *text, enum quantity_unit unit, uint64_t *ret_number);

/* Returns words that tell users which units they may write, such as "in whole seconds, or with s,
 * m, h, d or w". Returns "" for QUANTITY_PLAIN. */
const char *quantity_words(enum quantity_unit unit);

enum { QUANTITY_TEXT_SIZE = 24 };
/* Writes a size such as "71.6 GiB", and returns `text`. */
const char *quantity_bytes_text(uint64_t bytes, char text[QUANTITY_TEXT_SIZE]);

#endif
