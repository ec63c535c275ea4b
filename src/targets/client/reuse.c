#include "reuse.h"

void reuse_answered(struct reuse *reuse)
{
    *reuse = (struct reuse){.breaks_left = REUSE_BREAKS_ALLOWED};
}

void reuse_broke(struct reuse *reuse)
{
    if (reuse->breaks_left > 0)
        reuse->breaks_left--;
    else
        reuse->is_off = true;
}

bool reuse_wants_probe(const struct reuse *reuse, uint64_t now_ms)
{
    return reuse->is_off && reuse->probe_at_ms <= now_ms;
}

uint64_t reuse_begin_probe(struct reuse *reuse, uint64_t now_ms)
{
    uint32_t longer_ms = 2 * (reuse->backoff_ms + REUSE_PROBE_MS);
    reuse->backoff_ms = longer_ms < REUSE_BACKOFF_MS_MAX ? longer_ms : REUSE_BACKOFF_MS_MAX;
    reuse->probe_at_ms = now_ms + reuse->backoff_ms;
    return now_ms + REUSE_PROBE_MS;
}

/* The backoff stays, because a receiver that closes late passes every probe. */
void reuse_probe_passed(struct reuse *reuse)
{
    reuse->is_off = false;
}
