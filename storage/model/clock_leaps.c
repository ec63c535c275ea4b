#include "clock_leaps.h"

#include "base/serialize.h"

void clock_leaps_turn(struct clock_leaps *leaps, uint64_t clock_ms, uint64_t time_ms)
{
    uint64_t from_ms = leaps->held_ms;
    if (from_ms == 0) {
        leaps->held_ms = time_ms > clock_ms ? time_ms : clock_ms;
        return;
    }
    leaps->held_ms = 0;
    if (time_ms < clock_ms + CLOCK_LEAP_MS_MIN)
        return; /* The wall clock was wrong, and has come back. */
    if (leaps->count == CLOCK_LEAPS_MAX)
        memmove(leaps->all, leaps->all + 1, --leaps->count * sizeof *leaps->all);
    leaps->all[leaps->count++] =
        (struct clock_leap){.from_ms = from_ms, .upto_ms = clock_ms, .to_ms = time_ms};
}

uint64_t clock_leaps_correct(const struct clock_leaps *leaps, uint64_t time_ms)
{
    if (leaps->held_ms != 0 && time_ms >= leaps->held_ms)
        return UINT64_MAX / 2;
    for (uint32_t i = leaps->count; i > 0 && time_ms <= leaps->all[i - 1].upto_ms; i--)
        if (time_ms >= leaps->all[i - 1].from_ms)
            return leaps->all[i - 1].to_ms;
    return time_ms;
}

static void leaps_serialize(struct serializer *s, struct clock_leaps *leaps)
{
    serialize_u64(s, &leaps->held_ms);
    serialize_count(s, &leaps->count, CLOCK_LEAPS_MAX);
    for (uint32_t i = 0; i < leaps->count; i++) {
        serialize_u64(s, &leaps->all[i].from_ms);
        serialize_u64(s, &leaps->all[i].upto_ms);
        serialize_u64(s, &leaps->all[i].to_ms);
    }
}
DEFINE_ENCODER(clock_leaps_encode, struct clock_leaps, leaps_serialize)
DEFINE_DECODER(clock_leaps_decode, struct clock_leaps, leaps_serialize)
