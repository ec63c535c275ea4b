/* Targets that go down cost the node little: a publisher begins with two requests, those without an
 * answer take turns, and a turn of the loop ends by the clock. */
#include "tests/unit/delivery/world.h"

#include "src/delivery/controller/breaker.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { WINDOW = 16, MANY = 60, ROUNDS = 100 };

/* Runs and applies until all requests have begun; none ends, and no time passes. */
static void begin_requests(struct world *world)
{
    enum receiver receivers[WORLD_PUBLISHERS];
    memcpy(receivers, world->receivers, sizeof receivers);
    for (int i = 0; i < WORLD_PUBLISHERS; i++)
        world->receivers[i] = RECEIVER_HANGS;
    for (int i = 0; i < ROUNDS; i++) {
        world_run(world);
        world_apply(world);
        world_finish_all(world);
    }
    memcpy(world->receivers, receivers, sizeof receivers);
}

static void test_a_first_answer_opens_the_window(void **state)
{
    struct world *world = *state;
    world->steady = true;
    uint32_t id = world_publisher(world, TOPIC, WINDOW, 100);
    world_publish(world, TOPIC, 100);
    begin_requests(world);
    assert_int_equal(world->open[id], 2);
    assert_int_equal(world_counts(world, id).open, 2);
    assert_true(world_finish_one(world));
    begin_requests(world);
    assert_int_equal(world->open[id], WINDOW);
}

static void test_a_target_that_refuses_gets_few_requests(void **state)
{
    struct world *world = *state;
    world->steady = true;
    uint32_t id = world_publisher(world, TOPIC, WINDOW, 100);
    world->receivers[id] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 100);
    for (int i = 0; i < ROUNDS; i++) {
        begin_requests(world);
        world_finish_all(world);
    }
    assert_int_equal(world_statistics(world, id).circuit.state, CIRCUIT_OPEN);
    assert_in_range(world->sends, BREAKER_FAILURES, BREAKER_FAILURES + 1);
}

/* The targets answered a while ago. Now all get messages at once. */
static void test_a_crowd_begins_with_few_requests(void **state)
{
    struct world world;
    uint32_t whole_windows = 0;
    (void)state;
    world_open_with(&world, 1, 8 * MANY * WINDOW);
    world.steady = true;
    uint32_t topic = world_topic(&world);
    for (int i = 0; i < MANY; i++)
        world_publisher(&world, topic, WINDOW, 100);
    world_publish(&world, topic, 1);
    world_settle(&world);
    world.now_ms += 5000;
    world.look_us = 500;
    world_publish(&world, topic, 100);
    for (uint32_t i = 0; i < MANY; i++)
        world_run(&world);
    world_apply(&world);
    for (uint32_t id = 1; id <= MANY; id++)
        whole_windows += world_counts(&world, id).open > 2;
    assert_in_range(whole_windows, 1, 4); /* Those of the first turn. */
    world_close(&world);
}

static void test_a_turn_ends_by_the_clock(void **state)
{
    struct world *world = *state;
    world->steady = true;
    for (int i = 0; i < MANY; i++)
        world_publisher(world, TOPIC, 1, 100);
    world_settle(world);
    world->look_us = 500;
    world_publish(world, TOPIC, 1);
    uint32_t before = world->proposed;
    world_run(world);
    assert_in_range(world->proposed - before, 1, 4);
    assert_int_equal(world->wake_ms, world->now_ms + 1);
    world_settle(world);
    assert_int_equal(world->sends, MANY);
}

/* Each resume has a probe sent at once, until the failures have used up their burst. */
static void test_failures_take_turns(void **state)
{
    enum { BURST = 500, SECOND_MS = 1000 };
    struct world *world = *state;
    world->steady = true;
    for (int i = 0; i < MANY; i++)
        world->receivers[world_publisher(world, TOPIC, WINDOW, 100)] = RECEIVER_DOWN;
    uint32_t good = world_publisher(world, TOPIC, WINDOW, 100);
    world_publish(world, TOPIC, 20);
    for (uint32_t round = 0; world->sends < BURST + 3 * MANY; round++) {
        assert_true(round < ROUNDS);
        for (uint32_t id = 1; id <= MANY; id++)
            world_pause(world, id, false);
        begin_requests(world);
        world_finish_all(world);
    }
    world_apply(world);
    assert_int_equal(world_counts(world, good).delivered, 20);

    /* Nothing is left of the burst, so a further publisher that fails has to wait. */
    uint32_t topic = world_topic(world);
    uint32_t late = world_publisher(world, topic, WINDOW, 100);
    world->receivers[late] = RECEIVER_DOWN;
    world_publish(world, topic, 20);
    world_publish(world, TOPIC, 20);
    for (int i = 0; i < 10; i++) {
        begin_requests(world);
        world_finish_all(world);
    }
    world_apply(world);
    assert_int_equal(world_sends(world, late), 2);
    assert_int_equal(world_counts(world, good).delivered, 40);
    world_run_for(world, SECOND_MS);
    assert_int_equal(world_statistics(world, late).circuit.state, CIRCUIT_OPEN);
}

static void test_the_probes_of_all_publishers_share_a_rate(void **state)
{
    static struct timed_receiver down = {.line_ms = 1, .rejection = 404, .is_down = true};
    struct world *world = *state;
    world->steady = true;
    for (int i = 0; i < MANY; i++)
        world->timed[world_publisher(world, TOPIC, WINDOW, 100)] = &down;
    world_publish(world, TOPIC, 200);
    world_run_for(world, 1500);
    down.requests = 0;
    world_run_for(world, 1000);
    assert_in_range(down.requests, 400, 500 + MANY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_a_first_answer_opens_the_window, 1),
        WORLD_TEST(test_a_target_that_refuses_gets_few_requests, 2),
        cmocka_unit_test(test_a_crowd_begins_with_few_requests),
        WORLD_TEST(test_a_turn_ends_by_the_clock, 3),
        WORLD_TEST(test_failures_take_turns, 4),
        WORLD_TEST(test_the_probes_of_all_publishers_share_a_rate, 6),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
