/* timestamp.h - times as clients and people write them: RFC 3339, also without seconds or as a date
 * alone, with a space for the `T`, a decimal comma, an offset without a colon or minutes, or `UTC`. A
 * time without an offset is UTC. Thread: any. */
#ifndef POSTOFFICE_BASE_TIMESTAMP_H
#define POSTOFFICE_BASE_TIMESTAMP_H

#include "base/slice.h"

enum { TIMESTAMP_LENGTH_MAX = 48 };

/* A date alone is the first millisecond of that day, or as the end of a range its last. */
enum timestamp_use { TIMESTAMP_START, TIMESTAMP_END };

/* Returns false unless the text is a time. One before 1970, such as Go's zero time, is 0; one that
 * an offset or a fraction takes beyond the year 9999 is that year's last millisecond. Fractions of a
 * millisecond are rounded up, so that nothing happens too early, and down at the end of a range. */
bool timestamp_parse(struct slice text, enum timestamp_use use, uint64_t *ret_ms);

#endif
