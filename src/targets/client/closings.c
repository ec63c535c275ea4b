#include "closings.h"

#include <stdatomic.h>
#include <sys/param.h>

enum {
    GAP_MS = 1000 / TLS_CLOSINGS_PER_SECOND,
    TURN_GAP_MS = 2 * GAP_MS,
    BURST_MS = 1000,
};

bool closings_take(struct closings *closings, uint64_t now_ms)
{
    uint64_t due_ms = closings->due_ms;
    do {
        if (due_ms >= now_ms + BURST_MS)
            return false;
    } while (
        !atomic_compare_exchange_weak(&closings->due_ms, &due_ms, MAX(due_ms, now_ms) + GAP_MS));
    return true;
}

uint64_t closings_book_turn(struct closings *closings, uint64_t earliest_ms)
{
    uint64_t last_ms = closings->last_turn_ms;
    uint64_t turn_ms;
    do
        turn_ms = MAX(earliest_ms, last_ms + TURN_GAP_MS);
    while (!atomic_compare_exchange_weak(&closings->last_turn_ms, &last_ms, turn_ms));
    return turn_ms;
}
