/* Topics take turns in the scheduler: the time that a publisher waits for its step does not grow
 * with the publishers of another topic. */
#include "tests/unit/delivery/world.h"

#include "src/delivery/scheduler/scheduler_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

enum {
    SEEDS = 10,
    CROWD_MIN = 40,
    CROWDS_MAX = 3,
    LOOK_US = 450, /* The scheduler's turn ends after four steps. */
    TURNS_MAX = 8, /* From publishing to sending. */
    MESSAGES = 5,
};

static void turn(struct world *world)
{
    world_run(world);
    world_apply(world);
    world_finish_all(world);
}

/* Returns the most turns that a message for one publisher took, beside crowds that always have
 * work. With `is_among_them` the publisher has the first crowd's topic, so the rule is off for it. */
static uint32_t turns_beside_crowds(uint64_t seed, bool is_among_them)
{
    struct world world;
    uint32_t most = 0;
    world_open_with(&world, seed, 8 * WORLD_PUBLISHERS);
    world.steady = true;
    uint32_t crowds = is_among_them ? 1 : 1 + (uint32_t)world_random(&world, CROWDS_MAX);
    for (uint32_t i = 0; i < crowds; i++)
        world_topic(&world);
    for (uint64_t i = CROWD_MIN + world_random(&world, 20); i > 0; i--) {
        uint32_t id = world_publisher(&world, 1 + (uint32_t)(i % crowds), 1, 100);
        world.receivers[id] = world_random(&world, 2) ? RECEIVER_PICKY : RECEIVER_GOOD;
    }
    uint32_t topic = is_among_them ? 1 : world_topic(&world);
    uint32_t healthy = world_publisher(&world, topic, 1, 100);
    world_settle(&world);
    world.look_us = LOOK_US;
    for (uint32_t sent = 0; sent < MESSAGES; sent++) {
        for (uint32_t i = is_among_them; i < crowds; i++)
            world_publish(&world, 1 + i, 3);
        for (uint64_t i = world_random(&world, 4); i > 0; i--)
            turn(&world);
        world_publish(&world, topic, 1);
        uint32_t turns = 0;
        for (; world_sends(&world, healthy) == sent && turns < 1000; turns++)
            turn(&world);
        most = turns > most ? turns : most;
    }
    world_close(&world);
    return most;
}

static void test_a_publisher_does_not_wait_behind_the_crowds_of_other_topics(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        assert_in_range(turns_beside_crowds(seed, false), 1, TURNS_MAX);
    assert_true(turns_beside_crowds(1, true) > 2 * TURNS_MAX);
}

/* The opposite: with turns of topics alone, its last publisher would wait for as many rounds as the
 * topic has publishers. */
static void test_a_topic_of_many_publishers_does_not_wait_behind_many_busy_topics(void **state)
{
    enum { SMALL = 30, LARGE = 30 };
    struct world world;
    uint32_t turns = 0;
    (void)state;
    world_open_with(&world, 1, 8 * WORLD_PUBLISHERS);
    world.steady = true;
    for (uint32_t i = 0; i < SMALL; i++)
        world_publisher(&world, world_topic(&world), 1, 100);
    uint32_t topic = world_topic(&world);
    for (uint32_t i = 0; i < LARGE; i++)
        world_publisher(&world, topic, 1, 100);
    world_settle(&world);
    world.look_us = LOOK_US;
    for (uint32_t i = 1; i <= SMALL; i++)
        world_publish(&world, i, 100);
    world_publish(&world, topic, 1);
    for (; world_sends(&world, SMALL + LARGE) == 0 && turns < 1000; turns++)
        turn(&world);
    assert_in_range(turns, 1, 2 * (SMALL + LARGE));
    world_close(&world);
}

/* Whole topics lose their publishers while those wait for a step. */
static void test_deletions_cost_no_other_publisher_its_turn(void **state)
{
    enum { TOPICS = 6, PUBLISHERS = 18 };
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world;
        bool is_deleted[1 + PUBLISHERS] = {false};
        world_open(&world, seed);
        world.steady = true;
        for (uint32_t i = 0; i < TOPICS; i++)
            world_topic(&world);
        for (uint32_t i = 0; i < PUBLISHERS; i++)
            world_publisher(&world, 1 + i % TOPICS, 1, 100);
        world_settle(&world);
        world.look_us = LOOK_US;
        for (uint32_t topic = 1; topic <= TOPICS; topic++)
            world_publish(&world, topic, MESSAGES);
        for (uint32_t id = 1; id <= PUBLISHERS; id++) {
            is_deleted[id] = world_random(&world, 3) > 0;
            if (is_deleted[id])
                world_delete(&world, id);
            if (world_random(&world, 4) == 0)
                turn(&world);
        }
        world_settle(&world);
        for (uint32_t id = 1; id <= PUBLISHERS; id++)
            assert_true(is_deleted[id] || world_counts(&world, id).delivered == MESSAGES);
        world_close(&world);
    }
}

/* ---- A sender thread that begins less in a turn than the scheduler could hand over ---- */

enum { LARGE_BYTES = 512 * 1024, BEGUN_BYTES = 1024 * 1024, WIDE = 60 };

static struct {
    void (*send)(void *context, const struct delivery_send *send); /* The world's. */
    size_t queued_bytes;
    size_t ahead_bytes; /* The queue's length when the healthy publisher's request entered it. */
} slow_sender;

static void enqueue(void *context, const struct delivery_send *send)
{
    if (send->publisher_id > WIDE)
        slow_sender.ahead_bytes = slow_sender.queued_bytes;
    slow_sender.queued_bytes += send->shared->size;
    slow_sender.send(context, send);
}

static size_t queued_bytes(void *context)
{
    (void)context;
    return slow_sender.queued_bytes;
}

static void turn_with_sender(struct world *world)
{
    turn(world);
    slow_sender.queued_bytes -= MIN(slow_sender.queued_bytes, BEGUN_BYTES);
}

/* Returns the bytes in front of a small message that comes while a wide topic sends a large one. */
static size_t bytes_ahead(bool counts_queue)
{
    static char large[LARGE_BYTES];
    struct world world;
    world_open_with(&world, 1, 8 * WORLD_PUBLISHERS);
    world.steady = true;
    uint32_t wide = world_topic(&world);
    uint32_t small = world_topic(&world);
    for (int i = 0; i < WIDE; i++)
        world_publisher(&world, wide, 1, 100);
    uint32_t healthy = world_publisher(&world, small, 1, 100);
    world_settle(&world);
    slow_sender.send = world.scheduler->port.send;
    slow_sender.queued_bytes = 0;
    world.scheduler->port.send = enqueue;
    world.scheduler->port.unbegun_bytes = counts_queue ? queued_bytes : NULL;
    world.payload = slice_of(memset(large, '1', sizeof large), sizeof large);
    world_publish(&world, wide, 2);
    for (int i = 0; i < 12; i++)
        turn_with_sender(&world);
    world.payload = slice_text("");
    world_publish(&world, small, 1);
    for (int turns = 0; world_sends(&world, healthy) == 0; turns++) {
        assert_true(turns < TURNS_MAX);
        turn_with_sender(&world);
    }
    world_close(&world);
    return slow_sender.ahead_bytes;
}

static void test_a_wide_topic_of_large_messages_fills_no_queue_in_front_of_others(void **state)
{
    (void)state;
    assert_true(bytes_ahead(true) <= BOUND_TURN_BYTES + 2 * LARGE_BYTES);
    assert_true(bytes_ahead(false) > 2 * BOUND_TURN_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_publisher_does_not_wait_behind_the_crowds_of_other_topics),
        cmocka_unit_test(test_a_topic_of_many_publishers_does_not_wait_behind_many_busy_topics),
        cmocka_unit_test(test_deletions_cost_no_other_publisher_its_turn),
        cmocka_unit_test(test_a_wide_topic_of_large_messages_fills_no_queue_in_front_of_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
