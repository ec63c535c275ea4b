#include "progress.h"

enum {
    LOOKS = 8, /* The least number of looks within one timeout. */
    LOOK_MS_MAX = 1000,
};

static uint64_t look_ms(const struct progress *progress)
{
    uint32_t part_ms = progress->silence_ms / LOOKS + 1;
    return part_ms < LOOK_MS_MAX ? part_ms : LOOK_MS_MAX;
}

uint64_t progress_begin(struct progress *progress, uint32_t silence_ms, uint64_t now_ms)
{
    *progress = (struct progress){.silence_ms = silence_ms, .began_ms = now_ms, .moved_ms = now_ms};
    return now_ms + look_ms(progress);
}

bool progress_is_too_slow(const struct progress *progress)
{
    return progress_moving_ms(progress) >= PROGRESS_MS_MAX;
}

uint64_t progress_look(struct progress *progress, uint64_t bytes, bool complete, uint64_t now_ms)
{
    /* A transfer that is complete at the first look has most likely arrived at once. */
    bool at_once = complete && !progress->looked;
    if (bytes > progress->bytes) {
        progress->bytes = bytes;
        if (!at_once && !progress_is_too_slow(progress))
            progress->moved_ms = now_ms;
    }
    progress->looked = true;
    uint64_t until_ms = progress->moved_ms + progress->silence_ms;
    uint64_t next_ms = now_ms + look_ms(progress);
    if (until_ms <= now_ms)
        return 0;
    return complete || until_ms < next_ms ? until_ms : next_ms;
}
