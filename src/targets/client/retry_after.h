/* retry_after.h - parses the header Retry-After (RFC 9110, section 10.2.3): a number of seconds, or
 * a date in one of HTTP's three formats.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_RETRY_AFTER_H
#define POSTOFFICE_TARGETS_RETRY_AFTER_H

#include "base/slice.h"

/* Returns the time in wall-clock milliseconds, or 0 if the value is invalid. For "now", and for
 * times in the past, it returns the time in one second. */
uint64_t retry_after_ms(struct slice value, uint64_t now_ms);

#endif
