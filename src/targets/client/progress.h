/* progress.h - decides when a transfer times out: after a time without progress, whatever
 * its size; without I/O.
 *
 * The kernel does not report when bytes are acknowledged, so the caller checks, or *looks*,
 * now and then. Most requests are answered before the first look. Times are milliseconds
 * that never run back. Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_PROGRESS_H
#define POSTOFFICE_TARGETS_PROGRESS_H

#include <stdint.h>

/* After this time, progress no longer extends the timeout. A peer that takes a byte now and
 * then must not hold a request for ever. */
enum { PROGRESS_MS_MAX = 3600 * 1000 };

struct progress {
    uint32_t silence_ms;
    uint64_t began_ms;
    uint64_t moved_ms; /* When progress was last seen. */
    uint64_t bytes;    /* The number of bytes that were seen to have arrived. */
    bool looked;
};

/* Begins to watch a transfer. This function and the next return when to look again. */
uint64_t progress_begin(struct progress *progress, uint32_t silence_ms, uint64_t now_ms);
/* Notes that `bytes` have arrived so far; `complete` says that no more will. Returns 0 if
 * the transfer has timed out. */
uint64_t progress_look(struct progress *progress, uint64_t bytes, bool complete, uint64_t now_ms);

/* Returns how long the transfer was seen to make progress. */
static inline uint32_t progress_moving_ms(const struct progress *progress)
{
    return (uint32_t)(progress->moved_ms - progress->began_ms);
}

/* Returns whether a time-out is due to PROGRESS_MS_MAX. */
bool progress_is_too_slow(const struct progress *progress);

#endif
