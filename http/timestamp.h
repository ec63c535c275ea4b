/* timestamp.h - times as clients write them: RFC 3339, and the forms of ISO 8601 that clients of
 * the original write: an offset without a colon or minutes, a decimal comma. A time without an
 * offset is UTC. A space may replace the `T`. Thread: any. */
#ifndef POSTOFFICE_HTTP_TIMESTAMP_H
#define POSTOFFICE_HTTP_TIMESTAMP_H

#include "base/slice.h"

enum { TIMESTAMP_LENGTH_MAX = 48 };

/* Returns false unless the text is a time of the years 1970 to 9999. Fractions of a millisecond are
 * rounded up, so that nothing happens too early. */
bool timestamp_parse(struct slice text, uint64_t *ret_ms);

#endif
