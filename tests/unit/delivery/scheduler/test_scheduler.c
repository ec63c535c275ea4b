/* Deliveries with crashes, failures and any order of events.
 * Finds a request without a grant, beyond the concurrency limit, or sent twice without the
 * duplicate flag; and a transfer of leadership that leaves deliveries in flight. */
#include "tests/unit/delivery/world.h"

#include "base/memory.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_all_delivered(struct world *world, uint32_t publisher_id, uint64_t messages)
{
    struct arena arena = {0};
    struct publisher_view found = world_look(world, publisher_id, &arena);
    assert_int_equal(found.counts.delivered, messages);
    assert_int_equal(found.counts.backlog, 0);
    assert_int_equal(found.counts.open, 0);
    arena_close(&arena);
}

static void test_each_message_once(void **state)
{
    struct world *world = *state;
    uint32_t one = world_publisher(world, TOPIC, 4, 100);
    uint32_t other = world_publisher(world, TOPIC, 1, 100);
    world_publish(world, TOPIC, 100);
    world_settle(world);
    assert_all_delivered(world, one, 100);
    assert_all_delivered(world, other, 100);
    assert_int_equal(world->sends, 200);
    assert_int_equal(world->marked, 0);
}

/* New messages are not cached while no publisher of the topic can send them. */
static void test_nothing_is_cached_during_an_outage(void **state)
{
    struct world *world = *state;
    uint32_t id = world_publisher(world, TOPIC, 4, 100);
    world->receivers[id] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 100);
    assert_true(scheduler_statistics(world->scheduler).cached_bytes > 0);
    while (world_statistics(world, id).circuit.state != CIRCUIT_OPEN) {
        world_run(world);
        world_apply(world);
        world_finish_one(world);
        world->now_ms += 20;
    }
    world_run(world);
    world_publish(world, TOPIC, 1000);
    assert_int_equal(scheduler_statistics(world->scheduler).cached_bytes, 0);
    world->receivers[id] = RECEIVER_GOOD;
    world_settle(world);
    assert_all_delivered(world, id, 1100);
    world_publish(world, TOPIC, 10);
    assert_true(scheduler_statistics(world->scheduler).cached_bytes > 0);
}

static void test_dead_after_last_attempt(void **state)
{
    struct world *world = *state;
    struct arena arena = {0};
    uint32_t publisher = world_publisher(world, TOPIC, 2, 1);
    world->receivers[publisher] = RECEIVER_PICKY; /* Every seventh. */
    world_publish(world, TOPIC, 60);
    world_settle(world);
    struct publisher_view found = world_look(world, publisher, &arena);
    assert_int_equal(found.counts.dead, 8);
    assert_int_equal(found.counts.delivered, 52);
    assert_int_equal(found.counts.backlog, 0);
    assert_int_equal(world->sends, 60);
    arena_close(&arena);
}

static void test_pause_and_resume(void **state)
{
    struct world *world = *state;
    struct arena arena = {0};
    uint32_t publisher = world_publisher(world, TOPIC, 4, 100);
    world_publish(world, TOPIC, 50);
    world_run(world); /* A grant is proposed ... */
    world_pause(world, publisher, true);
    world_settle(world);
    struct publisher_view found = world_look(world, publisher, &arena);
    assert_int_equal(found.counts.open, 0);
    assert_int_equal(found.counts.backlog + found.counts.delivered, 50);
    assert_true(found.counts.backlog >= 46);
    world_pause(world, publisher, false);
    world_settle(world);
    assert_all_delivered(world, publisher, 50);
    assert_int_equal(world->sends, 50);
    arena_close(&arena);
}

static void test_drain_leaves_nothing_open(void **state)
{
    struct world *world = *state;
    struct arena arena = {0};
    uint32_t publisher = world_publisher(world, TOPIC, 8, 100);
    world_publish(world, TOPIC, 100);
    world_run(world);
    world_apply(world);
    world_run(world);
    assert_false(scheduler_is_drained(world->scheduler));
    /* Messages that were granted and not sent must be withdrawn, too. */
    world_apply(world);
    world->restrictions.draining = true;
    scheduler_restricted(world->scheduler);
    assert_false(scheduler_is_drained(world->scheduler));
    world_settle(world);
    assert_true(scheduler_is_drained(world->scheduler));
    struct publisher_view found = world_look(world, publisher, &arena);
    assert_int_equal(found.counts.open, 0);
    world_crash(world); /* A new leader finds nothing in doubt. */
    world_settle(world);
    assert_int_equal(world->marked, 0);
    assert_all_delivered(world, publisher, 100);
    arena_close(&arena);
}

/* Crashes at any time: only messages that were sent and have no outcome are sent again, marked. The
 * world checks that at each request. */
static void run_chaos(uint64_t seed)
{
    struct world world;
    uint64_t published[4] = {0};
    uint32_t topics[4];
    uint32_t crashes = 0;
    printf("seed %llu\n", (unsigned long long)seed);
    world_open(&world, seed);
    for (int i = 0; i < 3; i++)
        topics[i] = world_topic(&world);
    for (int i = 0; i < 6; i++)
        world_publisher(&world, topics[i % 3], 1 + (uint32_t)world_random(&world, 8), 1000000);
    world.fail = true;
    for (int i = 0; i < 2500; i++) {
        uint64_t dice = world_random(&world, 1000);
        uint32_t any = 1 + (uint32_t)world_random(&world, world.publishers);
        if (dice < 60 && world.position_last < WORLD_MESSAGES - 64) {
            uint32_t topic = (uint32_t)world_random(&world, 3);
            uint32_t count = 1 + (uint32_t)world_random(&world, 8);
            world_publish(&world, topics[topic], count);
            published[topic] += count;
        } else if (dice < 400) {
            world_finish_one(&world);
        } else if (dice < 600) {
            world_apply(&world);
        } else if (dice < 700) {
            world_wait(&world, world_random(&world, 900));
        } else if (dice < 740) {
            world_pause(&world, any, world_random(&world, 2) == 0);
        } else if (dice < 744) {
            world_crash(&world);
            crashes++;
        } else {
            world_run(&world);
        }
    }
    for (uint32_t id = 1; id <= world.publishers; id++)
        world_pause(&world, id, false);
    world_apply(&world);
    world_settle(&world);
    for (uint32_t id = 1; id <= world.publishers; id++) {
        assert_all_delivered(&world, id, published[(id - 1) % 3]);
    }
    assert_true(world.marked <= crashes * 8 * world.publishers);
    world_close(&world);
}

static void test_chaos(void **state)
{
    (void)state;
    uint64_t first = random_seed(100);
    for (uint64_t seed = first; seed < first + 12; seed++)
        run_chaos(seed);
}

static void test_a_publisher_is_deleted_during_deliveries(void **state)
{
    struct world *world = *state;
    uint32_t one = world_publisher(world, TOPIC, 4, 100);
    uint32_t other = world_publisher(world, TOPIC, 4, 100);
    world_publish(world, TOPIC, 40);
    for (int i = 0; i < 6; i++) {
        world_run(world);
        world_apply(world);
    }
    world_delete(world, one);
    world_settle(world);
    assert_all_delivered(world, other, 40);
}

/* The port's timer may expire a moment early: it is set again. */
static void test_a_timer_that_expires_early(void **state)
{
    (void)state;
    struct world world;
    world_open(&world, 1);
    world_schedule(&world, world_topic(&world), world.now_ms + 1000);
    for (int i = 0; i < 10; i++) {
        world_run(&world);
        world_apply(&world);
        world_finish_all(&world);
    }
    assert_int_equal(world.wake_ms, world.now_ms + 1000);
    world_wait(&world, 999);
    world.wake_ms = 0;
    world_run(&world);
    assert_int_equal(world.wake_ms, world.now_ms + 1);
    world_close(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_each_message_once, 1),
        WORLD_TEST(test_nothing_is_cached_during_an_outage, 12),
        WORLD_TEST(test_dead_after_last_attempt, 2),
        WORLD_TEST(test_pause_and_resume, 3),
        WORLD_TEST(test_drain_leaves_nothing_open, 4),
        WORLD_TEST(test_a_publisher_is_deleted_during_deliveries, 5),
        cmocka_unit_test(test_a_timer_that_expires_early),
        cmocka_unit_test(test_chaos),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
