#include "workload.h"

#include <stdio.h>
#include <sys/param.h>

/* ---- Messages ---- */

static const char *const kind_names[KINDS] = {"a", "b", "c"};

enum { SCHEDULE_MS_MOST = 2500 };

struct message_spec message_spec_draw(struct dice *dice, uint64_t wall_ms)
{
    return (struct message_spec){
        .kind = (uint8_t)dice_below(dice, KINDS),
        .key = (uint8_t)dice_below(dice, MESSAGE_KEYS + 1),
        .schedule_ms = dice_chance(dice, 150) ? wall_ms + dice_below(dice, SCHEDULE_MS_MOST) : 0};
}

void message_spec_encode(struct encoder *out, const struct message_spec *message_spec,
                         uint32_t topic_id, uint64_t token)
{
    char payload[48];
    char key[8];
    const char *kind = kind_names[message_spec->kind];
    struct encoder attributes = {0};
    struct message message = {.topic_id = topic_id, .schedule_ms = message_spec->schedule_ms};
    int length = snprintf(payload, sizeof payload, "{\"v\":%lu,\"kind\":\"%s\"}",
                          (unsigned long)token, kind);
    message.payload = slice_of((const uint8_t *)payload, (size_t)length);
    if (message_spec->key > 0) {
        length = snprintf(key, sizeof key, "k%u", message_spec->key);
        message.key = slice_of((const uint8_t *)key, (size_t)length);
    }
    attribute_encode(&attributes, slice_text("kind"), slice_text(kind));
    message.attributes = encoder_slice(&attributes);
    message_encode(out, &message);
    encoder_close(&attributes);
}

/* The token is the payload's only digits. */
uint64_t token_of_payload(struct slice payload)
{
    uint64_t token = 0;
    for (size_t i = 0; i < payload.length; i++)
        if (payload.data[i] >= '0' && payload.data[i] <= '9')
            token = token * 10 + (payload.data[i] - '0');
    return token;
}

/* ---- Publishers ---- */

static const struct {
    const char *text;
    unsigned kinds; /* One bit for each kind. */
} filters[FILTERS] = {
    {"", 7},
    {"{\"attributes\":{\"kind\":\"a\"}}", 1},
    {"{\"payload\":{\"/kind\":[\"a\",\"b\"]}}", 3},
    {"{\"attributes\":{\"kind\":[\"b\",\"c\"]},\"payload\":{\"/kind\":\"c\"}}", 4},
    {"{\"payload\":{\"/kind\":\"b\"}}", 2},
    {"{\"attributes\":{\"kind\":[\"a\",\"c\"]}}", 5},
};

struct slice filter_text(uint8_t filter)
{
    return slice_text(filters[filter].text);
}

unsigned filter_kinds(struct slice filter)
{
    for (unsigned i = 0; i < FILTERS; i++)
        if (slice_is(filter, filters[i].text))
            return filters[i].kinds;
    return 0;
}

/* Draws the options that may change at any time. */
static void draw_changing(struct dice *dice, struct publisher_spec *publisher_spec)
{
    static const uint8_t rates[] = {0, 0, 0, 20, 60, 100};
    publisher_spec->filter = (uint8_t)(dice_chance(dice, 600) ? 0 : dice_below(dice, FILTERS));
    publisher_spec->max_attempts = (uint8_t)(dice_chance(dice, 500) ? 0 : dice_between(dice, 1, 4));
    publisher_spec->rate = rates[dice_below(dice, sizeof rates)];
    publisher_spec->expire_seconds =
        (uint8_t)(dice_chance(dice, 200) ? dice_between(dice, 2, 9) : 0);
    publisher_spec->ordering = (enum ordering)dice_below(dice, 3);
    publisher_spec->on_poison = (enum poison)dice_below(dice, 2);
    /* Mostly the options under which ordered messages share a request. */
    if (publisher_spec->chunk_size > 0 && dice_chance(dice, 750)) {
        publisher_spec->rate = 0;
        publisher_spec->ordering = dice_chance(dice, 500) ? ORDERING_KEY : ORDERING_STRICT;
        publisher_spec->on_poison = POISON_DEAD_LETTER;
    }
    /* Only a refusal uses an attempt of a link, and it is final. */
    if (publisher_spec->is_link) {
        publisher_spec->ordering = ORDERING_STRICT;
        publisher_spec->max_attempts = 1;
    }
}

struct publisher_spec spec_draw(struct dice *dice, bool batches)
{
    static const uint8_t windows[] = {0, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6};
    struct publisher_spec publisher_spec = {.max_in_flight =
                                                windows[dice_below(dice, sizeof windows)]};
    publisher_spec.guarantee = dice_chance(dice, 350) ? AT_MOST_ONCE : AT_LEAST_ONCE;
    if (batches)
        publisher_spec.chunk_size = (uint8_t)dice_between(dice, 2, CHUNK_MAX);
    draw_changing(dice, &publisher_spec);
    return publisher_spec;
}

struct publisher_spec spec_draw_link(struct dice *dice)
{
    struct publisher_spec publisher_spec = {.is_link = true,
                                            .max_in_flight = 1,
                                            .chunk_size =
                                                (uint8_t)dice_between(dice, 2, CHUNK_MAX)};
    draw_changing(dice, &publisher_spec);
    return publisher_spec;
}

struct publisher_spec spec_change(struct dice *dice, const struct publisher_spec *old)
{
    struct publisher_spec publisher_spec = *old;
    draw_changing(dice, &publisher_spec);
    publisher_spec.home = (uint8_t)(old->home + dice_below(dice, 2));
    return publisher_spec;
}

struct publisher_options spec_options(const struct publisher_spec *publisher_spec,
                                      uint32_t publisher, char target[24])
{
    snprintf(target, 24, "http://%u-%u", publisher, publisher_spec->home);
    struct publisher_options options;
    publisher_options_init(&options);
    options.target = slice_text(target);
    options.type = publisher_spec->is_link          ? PUBLISHER_LINK
                   : publisher_spec->chunk_size > 0 ? PUBLISHER_PUBSUB
                                                    : PUBLISHER_HTTP;
    /* A whole run is shorter than the defaults of these. */
    options.timeout_seconds = options.retry_seconds = 1;
    options.retry_seconds_max = 2;
    if (publisher_spec->chunk_size > 0 || publisher_spec->batch_size > 0)
        options.chunk_size = MAX(publisher_spec->chunk_size, publisher_spec->batch_size);
    options.batch = publisher_spec->batch;
    options.had_batch = publisher_spec->had_batch;
    options.guarantee = publisher_spec->guarantee;
    options.ordering = publisher_spec->ordering;
    options.on_poison = publisher_spec->on_poison;
    options.rate_limit_per_second = publisher_spec->rate;
    options.expire_after_seconds = publisher_spec->expire_seconds;
    options.filter = filter_text(publisher_spec->filter);
    if (publisher_spec->max_attempts > 0)
        options.max_attempts = publisher_spec->max_attempts;
    if (publisher_spec->max_in_flight > 0)
        options.max_in_flight = publisher_spec->max_in_flight;
    else
        publisher_options_reset_in_flight(&options);
    return options;
}
