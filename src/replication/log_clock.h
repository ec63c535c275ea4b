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
 * The second case is a *hold*. Records that get their time during a hold do not age by the
 * leap that ends it (storage/model/clock_leaps.h). Nobody knows how much time has passed
 * while no node led. So a leader's first command may add up to a month, unless the other
 * voters disagree or have yet to report. Thread: plain data; the proposer's. */
#ifndef POSTOFFICE_STATE_LOG_CLOCK_H
#define POSTOFFICE_STATE_LOG_CLOCK_H

#include "storage/model/clock_leaps.h"

enum {
    LOG_CLOCK_STEP_MS = CLOCK_LEAP_MS_MIN,
    /* How long the voters must agree before a hold ends. Their last reports may have been
     * compared with the wall clock before it jumped. */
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

/* In a zeroed struct the log's clock is not known, and nothing is limited. */
struct log_clock {
    uint64_t log_ms;   /* The log's clock. */
    uint64_t since_ms; /* The monotonic time at which the log's clock had that value. */
    bool first;        /* This leadership has not proposed a time yet. */
    enum clock_verdict verdict;
    bool ahead;        /* A hold is on, because the wall clock is too far ahead. */
    uint64_t apart_ms; /* The wall clock minus the monotonic one, during the hold. */
    uint64_t ahead_ms; /* The monotonic time since which that difference has been steady. */
};

/* Notes the log's clock at this monotonic time, unless a later one is known. */
void log_clock_note(struct log_clock *clock, uint64_t log_ms, uint64_t now_ms);

/* Begins or ends a hold; `wall_ms` must be the current time. log_clock_time() never ends a
 * hold, because a command may have got its time before the jump. */
void log_clock_watch(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms);

/* Returns the time for a command that is proposed now, and notes it. */
uint64_t log_clock_time(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms);

#endif
