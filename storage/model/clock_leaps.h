/* clock_leaps.h - corrects the times from while the log's clock was held back.
 *
 * When a leader's wall clock jumps ahead, nobody knows at first whether it is right. Its commands
 * carry the old time and COMMAND_HELD (src/replication/log_clock.h). If the new time turns out to be
 * right, the log's clock leaps, and what was published meanwhile would look as old as the leap is
 * long. So those times count as the end of the leap:
 *
 *     --- started_ms ------ from_ms ==== held ==== upto_ms . . . . leap . . . . to_ms --->
 *
 * Until it is decided they count as the future. The leader's process has run since started_ms, and
 * knows that the leap's time has not passed since then: its clock was behind from the start, as on a
 * machine without a battery. So the times from there to from_ms move by the leap's length.
 * Stored times stay as they are.
 * Thread: plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_CLOCK_LEAPS_H
#define POSTOFFICE_STORAGE_MODEL_CLOCK_LEAPS_H

#include "base/codec.h"

enum {
    CLOCK_LEAP_MS_MIN = 5 * 60 * 1000, /* A shorter step is believed at once. */
    CLOCK_LEAPS_MAX = 64,              /* With more, the oldest are forgotten. */
};

struct clock_leap {
    uint64_t started_ms; /* 0: not known. */
    uint64_t from_ms;
    uint64_t upto_ms;
    uint64_t to_ms;
};

/* Zeroed: the clock was never held. */
struct clock_leaps {
    uint64_t held_ms;    /* The clock has been held since then; 0: it is not. */
    uint64_t started_ms; /* For the leap that may end this hold. */
    uint32_t count;
    struct clock_leap all[CLOCK_LEAPS_MAX]; /* Oldest first. */
};

/* Returns whether a command begins or ends a hold. Only then clock_leaps_turn() is called. */
static inline bool clock_leaps_turns(const struct clock_leaps *leaps, bool held)
{
    return held != (leaps->held_ms != 0);
}
/* Begins or ends the hold with a command of this time. `clock_ms` is the log's clock before it. */
void clock_leaps_turn(struct clock_leaps *leaps, uint64_t clock_ms, uint64_t time_ms);

/* Takes the `started_ms` of a COMMAND_CLOCK. The earliest of a hold counts. Returns whether the
 * leaps have changed. */
bool clock_leaps_note_start(struct clock_leaps *leaps, uint64_t started_ms);

/* The body is `started_ms`, which needs FEATURE_LEVEL_CLOCK_START; it is empty for 0. */
void command_clock_encode(struct encoder *out, uint64_t time_ms, uint64_t started_ms);
int command_clock_decode(struct slice body, uint64_t *ret_started_ms);

/* Returns the time from which the age of something counts that the log's clock has stamped. A
 * duration can be added to the result without overflow. */
uint64_t clock_leaps_correct(const struct clock_leaps *leaps, uint64_t time_ms);

void clock_leaps_encode(struct encoder *out, const struct clock_leaps *leaps);
int clock_leaps_decode(struct slice content, struct clock_leaps *ret_leaps);

#endif
