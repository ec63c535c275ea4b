/* log_clock.h - limits what a leader's wall clock can do to the log's clock.
 *
 * The log's clock is the latest time that any command carried. It never goes back, and messages,
 * retention and idempotency keys count by it. So a clock that is years ahead for a moment must not
 * get into a command:
 *
 *     wall clock at most some minutes ahead of the time that has passed --> used
 *     further ahead --> held: the time that has passed is used, until
 *         the wall clock comes back, or
 *         the other voters' clocks agree with it, or
 *         it has stood by its time for some minutes, and they do not disagree
 *
 * What is stamped meanwhile does not age by the leap (storage/model/clock_leaps.h).
 * While nobody led, or the node was off, nobody knows how much time has passed: then a leader's
 * first command may add up to a month, unless the other voters disagree or have yet to report.
 * Thread: plain data; the proposer's. */
#ifndef POSTOFFICE_STATE_LOG_CLOCK_H
#define POSTOFFICE_STATE_LOG_CLOCK_H

#include "storage/model/clock_leaps.h"

enum {
    LOG_CLOCK_STEP_MS = CLOCK_LEAP_MS_MIN,
    /* The voters' last reports may have been compared with the wall clock before its jump. */
    LOG_CLOCK_AGREED_MS = 3000,
    LOG_CLOCK_STANDS_MS = 5 * 60 * 1000,
};
#define LOG_CLOCK_FIRST_STEP_MS (UINT64_C(30) * 24 * 3600 * 1000)

/* What the median of the voters' clocks says about this node's. */
enum clock_verdict {
    CLOCK_UNKNOWN,
    CLOCK_UNHEARD, /* There are other voters, but too few have reported. */
    CLOCK_AGREED,
    CLOCK_DISPUTED,
};

/* Zeroed: the log's clock is not known, and nothing is limited. */
struct log_clock {
    uint64_t log_ms;   /* The log's clock. */
    uint64_t since_ms; /* Monotonic time at which it had that value. */
    bool first;        /* This leadership has not proposed a time yet. */
    enum clock_verdict verdict;
    bool ahead;        /* It is held: the wall clock is too far ahead, with */
    uint64_t apart_ms; /* this distance to the monotonic one, */
    uint64_t ahead_ms; /* since this monotonic time. */
};

/* Notes the log's clock at this monotonic time, unless a later one is known. */
void log_clock_note(struct log_clock *clock, uint64_t log_ms, uint64_t now_ms);

/* Begins or ends a hold by the wall clock as it is now. Only this ends one: a command may have got
 * its time before the jump. */
void log_clock_watch(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms);

/* Returns the time for a command that is proposed now, and notes it. */
uint64_t log_clock_time(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms);

#endif
