/* log_throttle.h - limits how many lines of the same kind go to the log: so many in a window, and
 * of those left out their number with the next one.
 *
 * A client that sends nonsense, a target that refuses or a stranger at a port can cause a line a
 * request: that must fill no disk and drown no other line. A kind is a key of 64 bits: the address
 * of a sentence in the program's text, or the hash of a source's name. When all entries are taken
 * within the window, further kinds are only counted, so that memory stays bounded too.
 * Zero-initialised is empty. No clock, no lock. Thread: one at a time. */
#ifndef POSTOFFICE_BASE_LOG_THROTTLE_H
#define POSTOFFICE_BASE_LOG_THROTTLE_H

#include <stdint.h>

enum { LOG_THROTTLE_KINDS = 256 };

struct log_rate {
    uint32_t lines;
    uint32_t window_ms;
};

struct log_throttle {
    struct log_throttle_kind {
        uint64_t key; /* 0: free. */
        uint64_t since_ms;
        uint64_t silenced;
        uint32_t lines;
    } kinds[LOG_THROTTLE_KINDS];
    uint64_t silenced; /* Lines of kinds that found no entry. */
};

/* Returns whether to write a line of this kind; *ret_silenced is then how many were left out before
 * it. */
bool log_throttle_allows(struct log_throttle *throttle, const struct log_rate *rate, uint64_t key,
                         uint64_t now_ms, uint64_t *ret_silenced);

/* Returns the key of a name (FNV-1a). */
uint64_t log_throttle_key(const char *name);

#endif
