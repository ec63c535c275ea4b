#include "linger.h"

#include "keep_alive.h"

#include <sys/param.h>

bool linger_keeps(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms)
{
    return since_ms >= linger->from_ms && now_ms < since_ms + LINGER_MS;
}

bool linger_allows(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms)
{
    return linger_keeps(linger, since_ms, now_ms) &&
           now_ms + KEEP_ALIVE_MARGIN_MS <= since_ms + linger->mark_ms;
}

void linger_note_open(struct lingering *linger, uint64_t since_ms, uint64_t seen_ms)
{
    if (seen_ms > since_ms + linger->mark_ms)
        linger->mark_ms = seen_ms - since_ms;
}

void linger_note_closed(struct lingering *linger, uint64_t since_ms, uint64_t now_ms)
{
    linger->mark_ms = MIN(linger->mark_ms, now_ms - since_ms);
}

void linger_note_failure(struct lingering *linger, uint64_t now_ms)
{
    linger->from_ms = MAX(linger->from_ms, now_ms + 1);
}

void linger_pause(struct lingering *linger, uint64_t now_ms)
{
    *linger = (struct lingering){.from_ms = now_ms + LINGER_PAUSE_MS};
}
