/* progress.h - when a transfer times out: after a silence, whatever its size; without I/O.
 *
 * The kernel does not report that bytes were acknowledged, so its user looks now and then. Most
 * requests are answered before the first look.
 * Times are milliseconds that never run back. Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_PROGRESS_H
#define POSTOFFICE_TARGETS_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

/* After so long, progress no longer counts: a peer that takes a byte now and then must not keep a
 * request for ever. */
enum { PROGRESS_MS_MAX = 3600 * 1000 };

struct progress {
    uint32_t silence_ms;
    uint64_t began_ms;
    uint64_t moved_ms; /* When progress was last seen. */
    uint64_t bytes;    /* The most that were seen to have arrived. */
    bool looked;
};

/* Both return when to look next. */
uint64_t progress_begin(struct progress *progress, uint32_t silence_ms, uint64_t now_ms);
/* So many bytes have arrived; `complete`: no more will. Returns 0 if the transfer has timed out. */
uint64_t progress_look(struct progress *progress, uint64_t bytes, bool complete, uint64_t now_ms);

/* Returns for how long it was seen to move. */
static inline uint32_t progress_moving_ms(const struct progress *progress)
{
    return (uint32_t)(progress->moved_ms - progress->began_ms);
}

/* Returns whether a time-out is due to PROGRESS_MS_MAX. */
bool progress_is_too_slow(const struct progress *progress);

#endif
