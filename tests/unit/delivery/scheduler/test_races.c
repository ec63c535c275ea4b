/* Changes by a user while something else is in flight: a read with the old filter, a grant, an
 * attempt, a command about the old target. And outages without a message for a probe.
 * Finds a message that is sent although the filter excludes it, and a missing one that it
 * selects. */
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Runs one turn of the loop, and ends at most one read or request. */
static void turn(struct world *world)
{
    world_run(world);
    world_apply(world);
    world_finish_one(world);
    world->now_ms++;
}

static void run_for(struct world *world, uint64_t ms)
{
    for (uint64_t until_ms = world->now_ms + ms; world->now_ms < until_ms; world->now_ms += 20) {
        world_run(world);
        world_apply(world);
        world_finish_all(world);
    }
}

/* The filter changes after each number of turns: except for granted messages, nothing is sent that
 * the new filter excludes. */
static void test_a_new_filter_at_any_time(void **state)
{
    (void)state;
    for (int turns = 0; turns < 60; turns++) {
        struct world world;
        world_open(&world, 21);
        uint32_t topic = world_topic(&world);
        struct publisher_options options = {.max_in_flight = 1};
        world_publish(&world, topic, 40);
        uint32_t id = world_publisher_with(&world, topic, &options);
        for (int i = 0; i < turns; i++)
            turn(&world);
        world_run(&world);
        options.filter = slice_text("{\"attributes\":{\"kind\":\"a\"}}");
        options.target = world.options[id].target;
        world.overtakes = true;
        world_update(&world, id, &options);
        world.options[id].filter = slice_of(NULL, 0); /* Open messages pass. */
        struct publisher_counts counts = world_counts(&world, id);
        uint64_t granted = counts.delivered + counts.open + counts.retrying;
        world_settle(&world);
        for (uint64_t position = granted + 1; position <= 40; position++)
            assert_int_equal(world.seen[id][position].delivered, world.messages[position].wanted);
        world_close(&world);
    }
}

/* A command about the old target follows its change in the log: the next leader must not hold the
 * new target back. */
static void test_a_new_target_is_not_held_for_the_old_one(void **state)
{
    struct world *world = *state;
    struct arena arena = {0};
    uint32_t id = world_publisher(world, TOPIC, 1, 100);
    world->receivers[id] = RECEIVER_BUSY;
    world_publish(world, TOPIC, 1);
    while (world_statistics(world, id).throttled_until_ms == 0) {
        world_run(world);
        world_apply(world);
        world_finish_one(world);
    }
    world_run(world); /* Proposes to log the Retry-After. */
    assert_false(STAILQ_EMPTY(&world->proposals));
    struct publisher_options options = {.target = slice_text("http://new/")};
    world->overtakes = true;
    world_update(world, id, &options);
    world_run(world);
    world_apply(world);
    assert_int_equal(world_look(world, id, &arena).throttled_until_ms, 0);
    arena_close(&arena);
}

/* A user gives a message new attempts while one is being granted. */
static void test_a_manual_retry_during_an_attempt(void **state)
{
    struct world *world = *state;
    uint32_t id = world_publisher(world, TOPIC, 1, 2);
    world->receivers[id] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 7);
    while (world_counts(world, id).retrying == 0)
        turn(world);
    while (STAILQ_EMPTY(&world->proposals)) {
        world_finish_one(world);
        world->now_ms += 10;
        world_run(world);
    }
    world->overtakes = true;
    world_decide(world, COMMAND_RETRY, id, 7);
    while (world_counts(world, id).open > 0 || world->seen[id][7].sends < 2)
        turn(world);
    assert_int_equal(world_counts(world, id).dead, 0);
    assert_int_equal(world_counts(world, id).retrying, 1);
}

/* The same, and leadership is transferred before the message was read again. */
static void test_a_manual_retry_during_a_transfer(void **state)
{
    struct world *world = *state;
    uint32_t id = world_publisher(world, TOPIC, 1, 9);
    world->receivers[id] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 7);
    while (world_counts(world, id).retrying == 0)
        turn(world);
    while (STAILQ_EMPTY(&world->proposals)) {
        world_finish_one(world);
        world->now_ms += 10;
        world_run(world);
    }
    world->overtakes = true;
    world_decide(world, COMMAND_RETRY, id, 7);
    assert_int_equal(world_counts(world, id).open, 1);
    world->restrictions.draining = true;
    scheduler_restricted(world->scheduler);
    while (!scheduler_is_drained(world->scheduler))
        turn(world);
    assert_int_equal(world_counts(world, id).open, 0);
}

/* While a publisher is paused, messages that were in flight when the leader crashed wait like all
 * others: a user may discard them, and further leader changes use no attempts. */
static void test_a_pause_over_several_leaders(void **state)
{
    struct world *world = *state;
    uint32_t id = world_publisher(world, TOPIC, 8, 3);
    world->receivers[id] = RECEIVER_HANGS;
    world_publish(world, TOPIC, 7);
    while (world->sends < 7)
        turn(world);
    world_pause(world, id, true);
    world_apply(world);
    for (int i = 0; i < 5; i++) {
        world_crash(world);
        run_for(world, 100);
    }
    assert_int_equal(world_counts(world, id).open, 0);
    assert_int_equal(world_counts(world, id).backlog, 7);
    world_decide(world, COMMAND_DISCARD, id, 1);
    assert_int_equal(world_counts(world, id).discarded, 1);
    world->receivers[id] = RECEIVER_PICKY;
    world_pause(world, id, false);
    world_settle(world);
    assert_int_equal(world_counts(world, id).delivered, 5);
    assert_int_equal(world->seen[id][7].sends, 3);
}

/* A user discards all retries during an outage: only parked messages are left for probes. */
static void test_parked_messages_end_an_outage(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.ordering = ORDERING_KEY, .max_in_flight = 8};
    uint32_t id = world_publisher_with(world, TOPIC, &options);
    world->receivers[id] = RECEIVER_DOWN;
    world_publish_keyed(world, TOPIC, 60);
    run_for(world, 200 * 1000);
    assert_int_equal(world_statistics(world, id).circuit.state, CIRCUIT_OPEN);
    for (uint64_t position = 1; position <= 60; position++)
        if (world->seen[id][position].sends > 0)
            world_decide(world, COMMAND_DISCARD, id, position);
    assert_int_equal(world_counts(world, id).retrying, 0);
    assert_true(world_counts(world, id).parked > 10);
    world->receivers[id] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_counts(world, id).backlog, 0);
}

/* All messages that could be probes expire during the outage. */
static void test_new_messages_end_an_outage(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.expire_after_seconds = 5, .max_in_flight = 8};
    uint32_t id = world_publisher_with(world, TOPIC, &options);
    world->receivers[id] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 200);
    run_for(world, 100 * 1000);
    assert_int_equal(world_counts(world, id).dead, 200);
    world->receivers[id] = RECEIVER_GOOD;
    world_publish(world, TOPIC, 1);
    world_settle(world);
    assert_int_equal(world_counts(world, id).delivered, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_filter_at_any_time),
        WORLD_TEST(test_a_new_target_is_not_held_for_the_old_one, 22),
        WORLD_TEST(test_a_manual_retry_during_an_attempt, 23),
        WORLD_TEST(test_a_manual_retry_during_a_transfer, 26),
        WORLD_TEST(test_a_pause_over_several_leaders, 27),
        WORLD_TEST(test_parked_messages_end_an_outage, 24),
        WORLD_TEST(test_new_messages_end_an_outage, 25),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
