#include "http/server/producers.h"

#include <inttypes.h>
#include <stdio.h>

enum { LOST_KEPT_MS = 15 * 60 * 1000, IDLE_MS = 60 * 60 * 1000 };

static void copy_name(char text[BOUND_TOKEN_NAME + 1], struct slice name)
{
    snprintf(text, BOUND_TOKEN_NAME + 1, "%.*s", (int)name.length, (const char *)name.data);
}

/* Returns whether the name is there. *ret_at is its index, or the one where it belongs. */
static bool find(const struct producers *producers, struct slice name, uint32_t *ret_at)
{
    uint32_t low = 0, high = producers->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (strncmp(producers->all[middle].name, (const char *)name.data, name.length) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_at = low;
    return low < producers->count && slice_is(name, producers->all[low].name);
}

/* Short-lived tokens would otherwise take all places for good. */
static void forget_idle(struct producers *producers, uint64_t now_ms)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < producers->count; i++)
        if (now_ms < producers->all[i].last_ms + IDLE_MS && kept++ != i)
            producers->all[kept - 1] = producers->all[i];
    producers->count = kept;
}

/* Refused tokens have places in reserve, so that an alert can name them. */
static struct producer *place_of(struct producers *producers, struct slice name, bool is_refused,
                                 uint64_t now_ms)
{
    uint32_t most = BOUND_METRICS_PRODUCERS + (is_refused ? BOUND_METRICS_TROUBLED : 0);
    uint32_t at;
    if (slice_is(name, PRODUCER_UNKNOWN))
        return &producers->unknown;
    if (find(producers, name, &at))
        return &producers->all[at];
    if (producers->count >= most)
        forget_idle(producers, now_ms);
    if (producers->count >= most)
        return &producers->other;
    (void)find(producers, name, &at);
    struct producer *place = &producers->all[at];
    memmove(place + 1, place, (producers->count++ - at) * sizeof *place);
    *place = (struct producer){};
    copy_name(place->name, name);
    return place;
}

void producers_count(struct producers *producers, struct slice name, uint64_t accepted,
                     uint64_t refused, uint64_t now_ms)
{
    struct producer *producer = place_of(producers, name, refused > 0, now_ms);
    producer->accepted += accepted;
    producer->refused += refused;
    producer->last_ms = now_ms;
}

const struct lost_lines *producers_lost(const struct producers *producers, uint64_t now_ms)
{
    const struct lost_lines *lost = &producers->lost;
    return lost->count > 0 && now_ms < lost->last_ms + LOST_KEPT_MS ? lost : NULL;
}

void producers_note_lost(struct producers *producers, struct slice name, uint64_t lines,
                         const char *code, uint64_t now_ms)
{
    uint64_t before = producers_lost(producers, now_ms) != NULL ? producers->lost.count : 0;
    producers->lost = (struct lost_lines){.count = before + lines, .last_ms = now_ms, .code = code};
    copy_name(producers->lost.name, name);
}

/* ---- In Prometheus's form ---- */

/* A token's name needs no escapes. */
static void write_series(struct encoder *out, bool of_refused, struct slice name,
                         const struct producer *producer)
{
    encoder_print(out, "postoffice_producer_%s_total{token=\"%.*s\"} %" PRIu64 "\n",
                  of_refused ? "refused" : "accepted", (int)name.length, (const char *)name.data,
                  of_refused ? producer->refused : producer->accepted);
}

static void write_all(const struct producers *producers, bool of_refused, producers_next *next,
                      void *context, struct encoder *out)
{
    struct slice name;
    for (uint32_t i = 0; i < producers->count; i++)
        write_series(out, of_refused, slice_text(producers->all[i].name), &producers->all[i]);
    for (uint32_t place = 0, count = producers->count, at;
         next != NULL && count < BOUND_METRICS_PRODUCERS &&
         (name = next(context, &place)).length > 0;) {
        if (find(producers, name, &at))
            continue;
        write_series(out, of_refused, name, &(struct producer){});
        count++;
    }
    write_series(out, of_refused, slice_text(PRODUCER_UNKNOWN), &producers->unknown);
    write_series(out, of_refused, slice_text(PRODUCER_OTHER), &producers->other);
}

void producers_write(const struct producers *producers, producers_next *next, void *context,
                     struct encoder *out)
{
    encoder_print(out, "# HELP postoffice_producer_accepted_total Accepted messages, by the name "
                       "of their token.\n"
                       "# TYPE postoffice_producer_accepted_total counter\n");
    write_all(producers, false, next, context, out);
    encoder_print(out, "# HELP postoffice_producer_refused_total Refused requests to publish, or "
                       "lines of a batch, by the name of their token.\n"
                       "# TYPE postoffice_producer_refused_total counter\n");
    write_all(producers, true, next, context, out);
}
