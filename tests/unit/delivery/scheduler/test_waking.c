/* Few messages, one request that hangs, and nothing else that happens: each message is sent when
 * what it waits for is there, whatever the publisher's options are. */
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FILTER "{\"attributes\":{\"kind\":\"a\"}}" /* A third passes. */
enum { MESSAGES = 4, FILTERED = 40, FOREVER_MS = 3600 * 1000 };

struct wait {
    const char *name;
    bool is_new; /* Its target has never answered. */
    struct publisher_options options;
    uint64_t sent_ms
        [MESSAGES]; /* After they were published; FOREVER_MS: not while the first request hangs. */
};

/* Does all that can be done without the time going on. */
static void do_all(struct world *world)
{
    bool busy = true;
    while (busy) {
        world_run(world);
        busy = !STAILQ_EMPTY(&world->proposals);
        world_apply(world);
        while (world_finish_one(world))
            busy = true;
    }
}

/* Returns when so many requests have gone out. */
static uint64_t sent_after_ms(struct world *world, uint32_t publisher, uint32_t sends,
                              uint64_t since_ms)
{
    for (;;) {
        do_all(world);
        if (world_sends(world, publisher) >= sends)
            return world->now_ms - since_ms;
        if (world->wake_ms == 0 || world->wake_ms >= since_ms + FOREVER_MS)
            return FOREVER_MS;
        world->now_ms = world->wake_ms;
    }
}

static void check(struct world *world, const struct wait *wait)
{
    uint32_t topic = world_topic(world);
    uint32_t publisher = world_publisher_with(world, topic, &wait->options);
    if (!wait->is_new)
        world_publish(world, topic, FILTERED / MESSAGES);
    world_settle(world);
    world->now_ms += 10000;
    uint32_t before = world_sends(world, publisher);
    world->receivers[publisher] = RECEIVER_HANGS;
    uint64_t since_ms = world->now_ms;
    world_publish(world, topic, wait->options.filter.length > 0 ? FILTERED : MESSAGES);
    for (uint32_t i = 0; i < MESSAGES; i++) {
        uint64_t after_ms = sent_after_ms(world, publisher, before + i + 1, since_ms);
        if (after_ms != wait->sent_ms[i])
            fail_msg("%s: message %u goes out after %llu ms, not %llu", wait->name, i + 1,
                     (unsigned long long)after_ms, (unsigned long long)wait->sent_ms[i]);
    }
    world_delete(world, publisher);
    world_settle(world);
}

static void test_nothing_waits_for_the_request_that_hangs(void **state)
{
    const struct wait waits[] = {
        {.name = "no options"},
        {.name = "a new target", .is_new = true, .sent_ms = {0, 0, 250, 250}},
        {.name = "rate_limit_per_second 1",
         .options = {.rate_limit_per_second = 1},
         .sent_ms = {0, 1000, 2000, 3000}},
        {.name = "rate_limit_per_second 10",
         .options = {.rate_limit_per_second = 10},
         .sent_ms = {0, 100, 200, 300}},
        {.name = "rate_limit_per_second 10000", .options = {.rate_limit_per_second = 10000}},
        {.name = "max_in_flight 2",
         .options = {.max_in_flight = 2},
         .sent_ms = {0, 0, FOREVER_MS, FOREVER_MS}},
        {.name = "ordering strict",
         .options = {.ordering = ORDERING_STRICT},
         .sent_ms = {0, FOREVER_MS, FOREVER_MS, FOREVER_MS}},
        {.name = "ordering key", .options = {.ordering = ORDERING_KEY}},
        {.name = "ordering strict and rate",
         .options = {.ordering = ORDERING_STRICT, .rate_limit_per_second = 1},
         .sent_ms = {0, FOREVER_MS, FOREVER_MS, FOREVER_MS}},
        {.name = "on_poison block",
         .options = {.ordering = ORDERING_KEY, .on_poison = POISON_BLOCK}},
        {.name = "max_in_flight 3 and rate",
         .options = {.max_in_flight = 3, .rate_limit_per_second = 4},
         .sent_ms = {0, 250, 500, FOREVER_MS}},
        {.name = "at_most_once", .options = {.guarantee = AT_MOST_ONCE}},
        {.name = "max_attempts 1", .options = {.max_attempts = 1}},
        {.name = "expire_after_seconds", .options = {.expire_after_seconds = 3600}},
        {.name = "filter", .options = {.filter = slice_text(FILTER)}},
        {.name = "filter and rate",
         .options = {.filter = slice_text(FILTER), .rate_limit_per_second = 2},
         .sent_ms = {0, 500, 1000, 1500}},
    };
    struct world *world = *state;
    world->steady = true;
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++)
        check(world, &waits[i]);
}

/* One request hangs, one message is refused over and over, and one is scheduled. */
static void test_times_are_kept_while_a_request_hangs(void **state)
{
    enum { REFUSED = 7, HOUR_MS = 3600 * 1000 };
    struct world *world = *state;
    const struct publisher_options options = {.retry_seconds = 60, .retry_seconds_max = 60};
    world->steady = true;
    world->stuck = 1;
    uint32_t id = world_publisher_with(world, TOPIC, &options);
    world->receivers[id] = RECEIVER_PICKY;
    world_publish(world, TOPIC, REFUSED);
    world_schedule(world, TOPIC, world->now_ms + HOUR_MS / 2);
    uint64_t until_ms = world->now_ms + HOUR_MS;
    do_all(world);
    while (world->wake_ms != 0 && world->wake_ms <= until_ms) {
        world->now_ms = world->wake_ms;
        do_all(world);
    }
    /* A minute lasts a tenth more or less. */
    assert_in_range(world->seen[id][REFUSED].sends, 60 - 6, 60 + 7);
    assert_int_equal(world->released, 1);
    assert_int_equal(world->seen[id][world->position_last].delivered, 1);
}

/* Every message has failed, and would be tried again much later. */
static void test_resume_sends_a_probe_at_once(void **state)
{
    static const enum ordering orderings[] = {ORDERING_NONE, ORDERING_KEY, ORDERING_STRICT};
    struct world *world = *state;
    world->steady = true;
    for (size_t i = 0; i < sizeof orderings / sizeof *orderings; i++) {
        const struct publisher_options options = {
            .ordering = orderings[i], .retry_seconds = 1000, .retry_seconds_max = 1000};
        uint32_t topic = world_topic(world);
        uint32_t id = world_publisher_with(world, topic, &options);
        world->receivers[id] = RECEIVER_DOWN;
        world_publish(world, topic, MESSAGES);
        do_all(world);
        while (world_statistics(world, id).circuit.state != CIRCUIT_OPEN) {
            world->now_ms = world->wake_ms;
            do_all(world);
        }
        world->receivers[id] = RECEIVER_GOOD;
        world->now_ms++;
        do_all(world);
        assert_int_equal(world_counts(world, id).delivered, 0);
        world_pause(world, id, false);
        do_all(world);
        assert_int_equal(world_counts(world, id).delivered, MESSAGES);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_nothing_waits_for_the_request_that_hangs, 1),
        WORLD_TEST(test_times_are_kept_while_a_request_hangs, 3),
        WORLD_TEST(test_resume_sends_a_probe_at_once, 2),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
