/* Scheduled messages, and clocks that are wrong or were set back. */
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Sets the clock back after it was ahead: retries, probes, the end of Retry-After and messages
 * withdrawn by a pause do not wait until it has caught up. */
static void set_back(uint64_t ahead_ms)
{
    static const enum receiver receivers[] = {RECEIVER_PICKY, RECEIVER_DOWN, RECEIVER_BUSY,
                                              RECEIVER_HANGS};
    struct world world;
    world_open(&world, 33);
    uint32_t topic = world_topic(&world);
    uint32_t ids[4];
    for (int i = 0; i < 4; i++) {
        ids[i] = world_publisher(&world, topic, 8, 100);
        world.receivers[ids[i]] = receivers[i];
    }
    world.now_ms += ahead_ms;
    world_publish(&world, topic, 20);
    world_run_for(&world, 20 * 1000);
    assert_true(world_counts(&world, ids[0]).retrying > 0);
    world_pause(&world, ids[3], true);
    world_apply(&world);
    world_crash(&world);
    world_run_for(&world, 100);
    world.now_ms -= ahead_ms;
    world_pause(&world, ids[3], false);
    memset(world.held_until_ms, 0, sizeof world.held_until_ms);
    for (int i = 0; i < 4; i++)
        world.receivers[ids[i]] = RECEIVER_GOOD;
    world_run_for(&world, 20 * 1000);
    for (int i = 0; i < 4; i++)
        assert_int_equal(world_counts(&world, ids[i]).delivered, 20);
    world_close(&world);
}

static void test_a_clock_that_was_set_back_delays_nothing(void **state)
{
    (void)state;
    set_back(7200 * 1000);
    set_back(3600 * 1000); /* A wrong time zone. */
    set_back(120 * 1000);
}

/* The log's clock is ahead. */
static void test_a_manual_retry_waits_for_no_clock(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.retry_seconds = 3600, .retry_seconds_max = 3600};
    uint32_t id = world_publisher_with(world, TOPIC, &options);
    world->receivers[id] = RECEIVER_PICKY;
    world->now_ms += 600 * 1000;
    world_publish(world, TOPIC, 7);
    world_run_for(world, 100);
    assert_int_equal(world_counts(world, id).retrying, 1);
    world->now_ms -= 600 * 1000;
    world->receivers[id] = RECEIVER_GOOD;
    world_decide(world, COMMAND_RETRY, id, 7);
    world_run_for(world, 1000);
    assert_int_equal(world_counts(world, id).delivered, 7);
}

/* The log's clock stands still until this node's has caught up, and so does not show whether a
 * message was tried before or after an update. Each message is still retried only once. */
static void test_an_update_retries_once_if_the_clock_stands_still(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .max_in_flight = 2, .retry_seconds = 3600, .retry_seconds_max = 3600};
    uint32_t id = world_publisher_with(world, TOPIC, &options);
    world->receivers[id] = RECEIVER_PICKY;
    world->now_ms += 50 * 1000;
    world_publish(world, TOPIC, 30);
    world->now_ms -= 50 * 1000;
    world_run_for(world, 1000);
    assert_int_equal(world_counts(world, id).retrying, 4);
    options.retry_seconds = options.retry_seconds_max = 7200;
    world_update(world, id, &options);
    world_run_for(world, 1000);
    for (uint64_t position = 7; position <= 28; position += 7)
        assert_int_equal(world->seen[id][position].sends, 2);
}

/* The node's clock differs from those of the other voters. Messages that were due meanwhile are
 * released once the clocks agree again. */
static void test_a_wrong_clock_releases_and_expires_nothing(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.expire_after_seconds = 60};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world_pause(world, publisher, true);
    world_publish(world, TOPIC, 5);
    world->restrictions.clock_wrong = true;
    scheduler_restricted(world->scheduler);
    world_schedule(world, TOPIC, world->now_ms + 5000);
    world_run_for(world, 61000);
    assert_int_equal(world->released, 0);
    world_pause(world, publisher, false);
    world_run_for(world, 1000);
    struct publisher_counts counts = world_counts(world, publisher);
    assert_int_equal(counts.dead, 0);
    assert_int_equal(counts.delivered, 5);
    assert_int_equal(counts.scheduled, 1);
    world->late_ms_max = 70000;
    world->restrictions.clock_wrong = false;
    scheduler_restricted(world->scheduler);
    world_run_for(world, 1000);
    assert_int_equal(world->released, 1);
}

/* Messages that have expired by the wrong clock wait for their retries like all others. */
static void test_a_wrong_clock_does_not_shorten_the_backoff(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .expire_after_seconds = 60, .retry_seconds = 10, .retry_seconds_max = 10};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_PICKY;
    world_pause(world, publisher, true);
    world_publish(world, TOPIC, 7);
    world->restrictions.clock_wrong = true;
    scheduler_restricted(world->scheduler);
    world_run_for(world, 61000);
    world_pause(world, publisher, false);
    world_run_for(world, 35000);
    assert_in_range(world->seen[publisher][7].sends, 3, 4);
}

/* The clock jumps ahead and back at random, and is distrusted only when the node next looks at it. */
static void test_jumps_forget_no_retry_and_use_no_attempt(void **state)
{
    enum { ROUNDS = 3, HOUR_MS = 3600 * 1000 };
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct publisher_options options = {.expire_after_seconds = 3600,
                                            .retry_seconds = 60,
                                            .retry_seconds_max = 60,
                                            .max_attempts = 2};
        struct world world;
        world_open(&world, seed);
        uint32_t topic = world_topic(&world);
        uint32_t id = world_publisher_with(&world, topic, &options);
        world.receivers[id] = RECEIVER_PICKY;
        world.restrictions.trusted_upto_ms = world.now_ms + HOUR_MS / 2;
        world_publish(&world, topic, 7);
        for (int i = 0; i < ROUNDS; i++) {
            uint64_t jump_ms = HOUR_MS + world_random(&world, 100 * HOUR_MS);
            world_run_for(&world, 500 + world_random(&world, 2000));
            world.now_ms += jump_ms;
            world_run_for(&world, world_random(&world, 1000));
            world.restrictions.clock_wrong = true;
            scheduler_restricted(world.scheduler);
            world_run_for(&world, 500 + world_random(&world, 2000));
            world.now_ms -= jump_ms;
            world_run_for(&world, world_random(&world, 1000));
            world.restrictions.clock_wrong = false;
            scheduler_restricted(world.scheduler);
        }
        assert_in_range(world.seen[id][7].sends, 1, 1 + 2 * ROUNDS);
        world.receivers[id] = RECEIVER_GOOD;
        world_run_for(&world, 90 * 1000);
        assert_int_equal(world_counts(&world, id).delivered, 7);
        world_close(&world);
    }
}

static void test_scheduled_messages_are_on_time(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 16, 100);
    world->late_ms_max = 1000;
    for (int i = 0; i < 300; i++) {
        uint64_t due_ms = world->now_ms + 1 + world_random(world, 30000);
        world_schedule(world, TOPIC, due_ms);
        if (i % 30 == 0)
            world_run_for(world, world_random(world, 2000));
        if (i % 100 == 99) {
            world_apply(world);
            world_crash(world); /* The next leader knows the times, too. */
        }
    }
    world_run_for(world, 60000);
    assert_int_equal(world->released, 300);
    struct publisher_counts counts = world_counts(world, publisher);
    assert_int_equal(counts.delivered, 300);
    assert_int_equal(counts.scheduled, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_jumps_forget_no_retry_and_use_no_attempt),
        cmocka_unit_test(test_a_clock_that_was_set_back_delays_nothing),
        WORLD_TEST(test_a_manual_retry_waits_for_no_clock, 34),
        WORLD_TEST(test_an_update_retries_once_if_the_clock_stands_still, 35),
        WORLD_TEST(test_a_wrong_clock_releases_and_expires_nothing, 15),
        WORLD_TEST(test_a_wrong_clock_does_not_shorten_the_backoff, 15),
        WORLD_TEST(test_scheduled_messages_are_on_time, 14),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
