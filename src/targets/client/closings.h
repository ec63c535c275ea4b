/* closings.h - limits how many https connections are closed after failure statuses, because
 * each closing costs a new handshake; without I/O.
 *
 * A first burst may close as many as the rate allows in a second. Lingering connections (linger.h)
 * do not count.
 *
 * Publishers that keep failing take turns, and together use half of the rate. That leaves the rest
 * to those that fail for the first time. Times are milliseconds that never run back.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_CLOSINGS_H
#define POSTOFFICE_TARGETS_CLOSINGS_H

#include <stdint.h>

enum { TLS_CLOSINGS_PER_SECOND = 40 };

/* Zero it first. Its members are private. */
struct closings {
    _Atomic uint64_t due_ms; /* When the rate limit will have recovered from the closings so far. */
    _Atomic uint64_t last_turn_ms; /* The latest turn that a publisher has booked. */
};

/* Returns whether one more connection may be closed now, and counts it. */
bool closings_take(struct closings *closings, uint64_t now_ms);
/* Books the turn of a publisher that keeps failing, and returns its time. */
uint64_t closings_book_turn(struct closings *closings, uint64_t earliest_ms);

#endif
