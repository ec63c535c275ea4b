/* quantity.h - numbers as people write them: 90, 90s, 1h30m, 64GiB.
 *
 * A number without a unit counts in the unit of whoever takes it. So does the result of one with a
 * unit, which must come out whole: 500ms is no number of seconds.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_QUANTITY_H
#define POSTOFFICE_BASE_QUANTITY_H

#include <stdbool.h>
#include <stdint.h>

enum quantity_unit {
    QUANTITY_PLAIN, /* No unit makes sense. */
    QUANTITY_MS,
    QUANTITY_SECONDS,
    QUANTITY_BYTES,
};

/* Returns the unit that the word for a value in --help stands for: "SECONDS" and "S", "MS",
 * "BYTES". */
enum quantity_unit quantity_unit_of(const char *word);

/* False: it is none, or too large. */
bool quantity_parse(const char *text, enum quantity_unit unit, uint64_t *ret_number);

/* What may stand behind a number, such as "in whole seconds, or with s, m, h, d or w"; "" if
 * nothing may. */
const char *quantity_words(enum quantity_unit unit);

enum { QUANTITY_TEXT_SIZE = 24 };
/* Writes "71.6 GiB", and returns `text`. */
const char *quantity_bytes_text(uint64_t bytes, char text[QUANTITY_TEXT_SIZE]);

#endif
