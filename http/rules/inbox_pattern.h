/* inbox_pattern.h - what a sender signs, as a pattern such as "v0:{seconds}:{body}", and the forms
 * of a signed time. Thread: any. */
#ifndef POSTOFFICE_HTTP_INBOX_PATTERN_H
#define POSTOFFICE_HTTP_INBOX_PATTERN_H

#include "base/slice.h"

enum pattern_part {
    PATTERN_LITERAL,
    PATTERN_BODY,
    PATTERN_ID,
    PATTERN_URL,
    PATTERN_SECONDS, /* This part and those below are the forms of a time. */
    PATTERN_MILLISECONDS,
    PATTERN_RFC3339,
    PATTERN_PARTS,
};
enum { INBOX_TIME_SIZE = 24 };

/* Removes the first placeholder or literal byte from a pattern, which must not be empty, and
 * returns its kind. */
enum pattern_part inbox_pattern_take(struct slice *pattern);
bool inbox_pattern_has(struct slice pattern, enum pattern_part part);
/* Returns the form of the pattern's time, or PATTERN_LITERAL if it has none. */
enum pattern_part inbox_pattern_time(struct slice pattern);
/* Returns whether the pattern has {body}, no placeholder twice, at most one time, and no other
 * braces. */
bool inbox_pattern_is_valid(struct slice pattern);

/* Parses a time strictly in the given form. Some senders sign time and body with nothing between
 * them. A lenient parser would let an attacker move bytes from one to the other, and keep the
 * signature. */
bool inbox_time_read(enum pattern_part form, struct slice time, int64_t *ret_seconds);
void inbox_time_write(enum pattern_part form, uint64_t now_ms, char to[INBOX_TIME_SIZE]);

#endif
