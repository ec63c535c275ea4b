#include "pull_suspects.h"

#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    SUSPECTS_MAX = 64, /* Four times as many as may have a poll waiting. */
    LEFT_MS = 750,     /* Time for the others to poll, while the suspect's poll is still fresh. */
    PAUSE_MS_MAX = 8000,
    HELD_FACTOR = 3, /* A failure that has cost more is remembered for longer. */
    RETEST_FACTOR = 8,
};

struct pull_suspect {
    uint64_t worker;
    uint64_t since_ms;
    uint64_t until_ms;
    uint64_t retest_ms; /* From then on it may have a first attempt that nobody has left. */
    uint64_t next_ms;   /* It gets nothing before. */
    bool has_recovered;
};

static struct pull_suspect *find(const struct pull_suspects *suspects, uint64_t worker)
{
    for (size_t i = 0; i < suspects->count; i++)
        if (suspects->all[i].worker == worker)
            return &suspects->all[i];
    return NULL;
}

static struct pull_suspect *make_room(struct pull_suspects *suspects, uint64_t now_ms)
{
    struct pull_suspect *oldest = suspects->all;
    for (size_t i = 1; i < suspects->count; i++)
        if (suspects->all[i].until_ms < oldest->until_ms)
            oldest = &suspects->all[i];
    if (suspects->count == SUSPECTS_MAX || (suspects->count > 0 && oldest->until_ms <= now_ms))
        return oldest;
    suspects->all =
        memory_grow(suspects->all, &suspects->capacity, suspects->count, sizeof *oldest);
    return &suspects->all[suspects->count++];
}

bool pull_suspects_add(struct pull_suspects *suspects, uint64_t worker, uint64_t held_ms,
                       uint64_t now_ms)
{
    struct pull_suspect *suspect = find(suspects, worker);
    bool alternates = suspect != NULL && suspect->has_recovered && now_ms < suspect->until_ms;
    if (suspect == NULL || suspect->has_recovered) {
        suspect = suspect != NULL ? suspect : make_room(suspects, now_ms);
        *suspect = (struct pull_suspect){.worker = worker, .since_ms = now_ms};
    }
    suspect->until_ms = now_ms + PULL_SUSPECT_MS + HELD_FACTOR * held_ms;
    suspect->retest_ms = suspect->until_ms;
    return alternates;
}

void pull_suspects_retest_soon(struct pull_suspects *suspects, uint64_t worker, uint64_t now_ms)
{
    struct pull_suspect *suspect = find(suspects, worker);
    if (suspect != NULL)
        suspect->retest_ms =
            MIN(suspect->retest_ms, now_ms + RETEST_FACTOR * (now_ms - suspect->since_ms));
}

void pull_suspects_remove(struct pull_suspects *suspects, uint64_t worker)
{
    struct pull_suspect *suspect = find(suspects, worker);
    if (suspect != NULL)
        suspect->has_recovered = true;
}

bool pull_suspects_has(const struct pull_suspects *suspects, uint64_t worker)
{
    const struct pull_suspect *suspect = find(suspects, worker);
    return suspect != NULL && !suspect->has_recovered;
}

uint64_t pull_suspects_turn_ms(const struct pull_suspects *suspects, uint64_t worker)
{
    const struct pull_suspect *suspect = find(suspects, worker);
    return suspect == NULL || suspect->has_recovered ? 0 : suspect->until_ms;
}

/* The pause grows with the time that it has been failing, since its line may be metered. */
void pull_suspects_note_fetch(struct pull_suspects *suspects, uint64_t worker, uint64_t now_ms)
{
    struct pull_suspect *suspect = find(suspects, worker);
    if (suspect == NULL)
        return;
    uint64_t pause_ms = LEFT_MS + (now_ms - suspect->since_ms) / 8;
    suspect->next_ms = now_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
}

bool pull_suspects_allow(const struct pull_suspects *suspects, uint64_t worker, uint64_t added_ms,
                         bool is_retry, uint64_t now_ms)
{
    const struct pull_suspect *suspect = find(suspects, worker);
    return suspect == NULL || suspect->has_recovered ||
           (suspect->next_ms <= now_ms &&
            (added_ms + LEFT_MS <= now_ms || (suspect->retest_ms <= now_ms && !is_retry)));
}

void pull_suspects_close(struct pull_suspects *suspects)
{
    free(suspects->all);
}
