/* stall.h - detects pending work that makes no progress, such as writes to a disk that hangs.
 *
 *     stall_begin() --> pending --stall_end()--> progress
 *                          `--> stall_ms(): time since the last progress
 *
 * Time during which the whole process stood still (SIGSTOP, a frozen virtual machine) does not
 * count, because nobody waited for the disk then. It shows in calls of stall_ms() that come late.
 * Plain data, zero at the start; times are clock_ms(). Thread: one. */
#ifndef POSTOFFICE_BASE_STALL_H
#define POSTOFFICE_BASE_STALL_H

#include <stdint.h>

struct stall {
    unsigned pending;
    uint64_t ended;      /* Pieces of work, in all. */
    uint64_t since_ms;   /* Last progress, or begin of the first pending work. */
    uint64_t checked_ms; /* Last call of stall_ms(); 0: never. */
};

/* Adds one piece of work, and takes one away. */
void stall_begin(struct stall *stall, uint64_t now_ms);
void stall_end(struct stall *stall, uint64_t now_ms);

/* Returns how long the pending work has made no progress; 0 with none. Call it regularly: a call
 * `late_ms` or more after the last one means that the process stood still in between. */
uint64_t stall_ms(struct stall *stall, uint64_t now_ms, uint64_t late_ms);

#endif
