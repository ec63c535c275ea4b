#include "clock_leaps.h"

#include "base/serialize.h"
#include "command.h"

void clock_leaps_turn(struct clock_leaps *leaps, uint64_t clock_ms, uint64_t time_ms)
{
    uint64_t from_ms = leaps->held_ms;
    if (from_ms == 0) {
        leaps->held_ms = time_ms > clock_ms ? time_ms : clock_ms;
        return;
    }
    uint64_t started_ms = leaps->started_ms;
    leaps->held_ms = leaps->started_ms = 0;
    if (time_ms < clock_ms + CLOCK_LEAP_MS_MIN)
        return; /* The wall clock was wrong, and has come back. */
    if (leaps->count == CLOCK_LEAPS_MAX)
        memmove(leaps->all, leaps->all + 1, --leaps->count * sizeof *leaps->all);
    leaps->all[leaps->count++] = (struct clock_leap){
        .started_ms = started_ms, .from_ms = from_ms, .upto_ms = clock_ms, .to_ms = time_ms};
}

bool clock_leaps_note_start(struct clock_leaps *leaps, uint64_t started_ms)
{
    uint64_t known_ms = leaps->started_ms != 0 ? leaps->started_ms : leaps->held_ms;
    if (started_ms == 0 || started_ms >= known_ms)
        return false;
    leaps->started_ms = started_ms;
    return true;
}

void command_clock_encode(struct encoder *out, uint64_t time_ms, uint64_t started_ms)
{
    size_t begun = command_begin(out, COMMAND_CLOCK, time_ms);
    if (started_ms != 0)
        encoder_u64(out, started_ms);
    command_end(out, begun);
}

int command_clock_decode(struct slice body, uint64_t *ret_started_ms)
{
    *ret_started_ms = body.length == sizeof(uint64_t) ? get_u64(body.data) : 0;
    return body.length == 0 || *ret_started_ms != 0 ? 0 : ERR_CORRUPT;
}

uint64_t clock_leaps_correct(const struct clock_leaps *leaps, uint64_t time_ms)
{
    if (leaps->held_ms != 0 && time_ms >= leaps->held_ms)
        return UINT64_MAX / 2;
    uint64_t moved_ms = 0;
    for (uint32_t i = leaps->count; i > 0 && time_ms <= leaps->all[i - 1].upto_ms; i--) {
        const struct clock_leap *leap = &leaps->all[i - 1];
        if (time_ms >= leap->from_ms)
            return leap->to_ms + moved_ms;
        if (leap->started_ms != 0 && time_ms >= leap->started_ms)
            moved_ms += leap->to_ms - leap->upto_ms;
    }
    return time_ms + moved_ms;
}

static void leaps_serialize(struct serializer *s, struct clock_leaps *leaps)
{
    bool has_starts = leaps->started_ms != 0;
    serialize_u64(s, &leaps->held_ms);
    serialize_count(s, &leaps->count, CLOCK_LEAPS_MAX);
    for (uint32_t i = 0; i < leaps->count; i++) {
        serialize_u64(s, &leaps->all[i].from_ms);
        serialize_u64(s, &leaps->all[i].upto_ms);
        serialize_u64(s, &leaps->all[i].to_ms);
        has_starts |= leaps->all[i].started_ms != 0;
    }
    if (!serialize_has_more(s, has_starts))
        return;
    serialize_u64(s, &leaps->started_ms);
    for (uint32_t i = 0; i < leaps->count; i++)
        serialize_u64(s, &leaps->all[i].started_ms);
}
DEFINE_ENCODER(clock_leaps_encode, struct clock_leaps, leaps_serialize)
DEFINE_DECODER(clock_leaps_decode, struct clock_leaps, leaps_serialize)
