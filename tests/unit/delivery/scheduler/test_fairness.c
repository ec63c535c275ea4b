/* The requests in flight are limited, and targets that hang use up many of them: the other
 * publishers still get theirs. */
#include "tests/unit/delivery/world.h"

#include "base/bounds.h"
#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SENDS_MAX = 40, HANGING = 50, FAST = 8, WINDOW = 4 };

/* Publishers with fast targets on one topic, and on another one more hanging targets than requests
 * that are allowed. */
struct crowd {
    struct world world;
    uint32_t fast_topic;
    uint32_t slow_topic;
    uint32_t fast[FAST];
    uint32_t slow[HANGING];
};

static int crowd_setup(void **state)
{
    uint64_t seed = (uintptr_t)*state;
    struct crowd *crowd = memory_new(sizeof *crowd);
    struct world *world = &crowd->world;
    world_open_with(world, seed, SENDS_MAX);
    crowd->fast_topic = world_topic(world);
    crowd->slow_topic = world_topic(world);
    for (int i = 0; i < FAST; i++)
        crowd->fast[i] = world_publisher(world, crowd->fast_topic, WINDOW, 100);
    for (int i = 0; i < HANGING; i++) {
        crowd->slow[i] = world_publisher(world, crowd->slow_topic, WINDOW, 100);
        world->receivers[crowd->slow[i]] = RECEIVER_HANGS;
    }
    *state = crowd;
    return 0;
}

static int crowd_teardown(void **state)
{
    struct crowd *crowd = *state;
    world_close(&crowd->world);
    free(crowd);
    return 0;
}

#define CROWD_TEST(test, seed)                                                                     \
    cmocka_unit_test_prestate_setup_teardown(test, crowd_setup, crowd_teardown,                    \
                                             (void *)(uintptr_t)(seed))

static uint32_t sends_in_flight(struct crowd *crowd, const uint32_t *publishers, uint32_t count)
{
    uint32_t sends = 0;
    for (uint32_t i = 0; i < count; i++)
        sends += crowd->world.open[publishers[i]];
    return sends;
}

static void assert_fast_delivered(struct crowd *crowd, uint64_t messages)
{
    for (int i = 0; i < FAST; i++) {
        struct arena arena = {0};
        struct publisher_view found = world_look(&crowd->world, crowd->fast[i], &arena);
        assert_int_equal(found.counts.delivered, messages);
        arena_close(&arena);
    }
}

static void test_hanging_targets_do_not_use_all_requests(void **state)
{
    struct crowd *crowd = *state;
    struct world *world = &crowd->world;
    world_publish(world, crowd->fast_topic, 1);
    world_settle(world);
    world_publish(world, crowd->slow_topic, 20);
    world_settle(world);
    assert_int_equal(sends_in_flight(crowd, crowd->slow, HANGING), SENDS_MAX * 3 / 4);
    world_publish(world, crowd->fast_topic, 200);
    world_settle(world);
    assert_fast_delivered(crowd, 201);
}

/* A target without any request so far waits like the hanging ones. When those time out it gets its
 * first request, and is preferred from then on. */
static void test_a_new_target_gets_its_first_request(void **state)
{
    struct crowd *crowd = *state;
    struct world *world = &crowd->world;
    world_publish(world, crowd->slow_topic, 20);
    world_settle(world);
    world_publish(world, crowd->fast_topic, 100);
    world_settle(world);
    for (int i = 0; i < HANGING; i++)
        world->receivers[crowd->slow[i]] = RECEIVER_SILENT;
    for (int i = 0; i < 200; i++) {
        world_run(world);
        world_apply(world);
        world_finish_one(world);
    }
    for (int i = 0; i < HANGING; i++)
        world->receivers[crowd->slow[i]] = RECEIVER_HANGS;
    world_settle(world);
    assert_fast_delivered(crowd, 100);
}

/* Targets that have not answered yet may use their whole window below an eighth of all requests,
 * and one request each above it. */
static void test_unresponsive_targets_get_a_share(void **state)
{
    struct crowd *crowd = *state;
    struct world *world = &crowd->world;
    world_publish(world, crowd->slow_topic, 20);
    world_settle(world);
    uint32_t served = 0;
    uint32_t more = 0;
    for (int i = 0; i < HANGING; i++) {
        assert_in_range(world->open[crowd->slow[i]], 0, WINDOW);
        served += world->open[crowd->slow[i]] > 0;
        more += world->open[crowd->slow[i]] > 1;
    }
    assert_in_range(more, 1, (SENDS_MAX / 8 + WINDOW - 1) / WINDOW);
    assert_in_range(served, SENDS_MAX * 3 / 4 - more * (WINDOW - 1), SENDS_MAX * 3 / 4);
}

/* The first publishers in the queue were paused meanwhile: the next ones get their requests. */
static void test_paused_publishers_do_not_block_the_queue(void **state)
{
    struct crowd *crowd = *state;
    struct world *world = &crowd->world;
    world_publish(world, crowd->slow_topic, 1);
    world_settle(world);
    world_publish(world, crowd->fast_topic, 1);
    world_settle(world);
    assert_fast_delivered(crowd, 0);
    for (int i = 0; i < HANGING; i++) {
        if (world->open[crowd->slow[i]] == 0)
            world_pause(world, crowd->slow[i], true);
        else if (i % 4 == 0)
            world->receivers[crowd->slow[i]] = RECEIVER_GOOD;
    }
    world_settle(world);
    assert_fast_delivered(crowd, 1);
}

/* The requests of deleted publishers are free at once, although their targets hang. */
static void test_deleted_publishers_free_their_requests(void **state)
{
    struct crowd *crowd = *state;
    struct world *world = &crowd->world;
    world_publish(world, crowd->slow_topic, 1);
    world_settle(world);
    world_publish(world, crowd->fast_topic, 1);
    world_settle(world);
    assert_fast_delivered(crowd, 0);
    for (int i = 0; i < HANGING; i++)
        world_delete(world, crowd->slow[i]);
    world_settle(world);
    assert_fast_delivered(crowd, 1);
}

/* Runs the world until the publishers have delivered so many messages together. Each turn ends one
 * request. */
static void deliver(struct world *world, uint32_t messages)
{
    uint32_t before = world->sends;
    while (world->sends < before + messages) {
        world_run(world);
        world_apply(world);
        world_finish_one(world);
    }
}

/* There are more publishers with a backlog than requests. */
static void test_requests_are_used_in_turn(void **state)
{
    enum { PUBLISHERS = 24, REQUESTS = 8, EACH = 100 };
    struct world world;
    (void)state;
    world_open_with(&world, 1, REQUESTS);
    world.steady = true;
    uint32_t topic = world_topic(&world);
    for (int i = 0; i < PUBLISHERS; i++)
        world_publisher(&world, topic, WINDOW, 100);
    world_publish(&world, topic, 2 * EACH);
    deliver(&world, PUBLISHERS * EACH);
    for (uint32_t id = 1; id <= PUBLISHERS; id++)
        assert_in_range(world_sends(&world, id), EACH - 10, EACH + 10);
    world_close(&world);
}

/* The others could use all requests, and have more to send. */
static void test_a_new_publisher_is_served_beside_busy_ones(void **state)
{
    enum { PUBLISHERS = 30, REQUESTS = 32 };
    struct world world;
    (void)state;
    world_open_with(&world, 1, REQUESTS);
    world.steady = true;
    uint32_t topic = world_topic(&world);
    for (int i = 0; i < PUBLISHERS; i++)
        world_publisher(&world, topic, WINDOW, 100);
    world_publish(&world, topic, 1);
    world_settle(&world); /* All have answered. */
    world_publish(&world, topic, 200);
    deliver(&world, PUBLISHERS * 50);
    uint32_t other = world_topic(&world);
    uint32_t new = world_publisher(&world, other, WINDOW, 100);
    world_publish(&world, other, 20);
    deliver(&world, PUBLISHERS * 20);
    assert_in_range(world_sends(&world, new), 10, 20);
    world_close(&world);
}

/* What hangs keeps its requests. When those of the others end, publishers that were above their
 * share, or had one request at a time, get more. */
static void test_free_requests_are_used(void **state)
{
    static const enum receiver first[] = {RECEIVER_GOOD, RECEIVER_SILENT};
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct world world;
        world_open_with(&world, 1, SENDS_MAX);
        world.steady = true;
        uint32_t topic = world_topic(&world);
        uint32_t hanging = world_publisher(&world, topic, SENDS_MAX / 2, 100);
        world.receivers[hanging] = first[i];
        world_publish(&world, topic, 1);
        world_run_for(&world, 10);
        world.receivers[hanging] = RECEIVER_HANGS;
        uint32_t others = world_topic(&world);
        uint32_t other = world_publisher(&world, others, SENDS_MAX, 100);
        world_publish(&world, others, 1);
        world_run_for(&world, 10);
        world.receivers[other] = RECEIVER_HANGS;
        world_publish(&world, others, SENDS_MAX);
        world_run_for(&world, 10);
        world_publish(&world, topic, SENDS_MAX);
        world_run_for(&world, 300); /* Then only its share holds it back. */
        uint32_t before = world.open[hanging];
        world.receivers[other] = RECEIVER_GOOD;
        world_run_for(&world, 10);
        assert_int_equal(world.open[other], 0);
        assert_true(world.open[hanging] > before);
        world_close(&world);
    }
}

/* Request bodies are made on the loop, and must not delay it. */
static void test_large_messages_go_out_over_several_turns(void **state)
{
    struct world *world = *state;
    enum { PUBLISHERS = 20, BYTES = 1000 * 1000, ROUNDS = 100 };
    uint8_t *payload = memory_new_zeroed(BYTES, 1);
    uint32_t most = 0;
    for (int i = 0; i < PUBLISHERS; i++)
        world_publisher(world, TOPIC, WINDOW, 100);
    world->payload = (struct slice){payload, BYTES};
    world_publish(world, TOPIC, 1);
    for (int i = 0; i < ROUNDS; i++) {
        uint32_t before = world->sends;
        world_run(world);
        if (world->sends - before > most)
            most = world->sends - before;
        world_apply(world);
        world_finish_all(world);
        world_wait(world, 10);
    }
    assert_int_equal(world->sends, PUBLISHERS);
    assert_in_range(most, 1, BOUND_TURN_BYTES / BYTES + 1);
    free(payload);
}

static void test_many_requests_go_out_over_several_turns(void **state)
{
    enum { PUBLISHERS = 8, EACH = 100, ROUNDS = 100, MOST = 260 };
    (void)state;
    struct world world;
    uint32_t most = 0;
    world_open_with(&world, 1, 8 * PUBLISHERS * EACH);
    uint32_t topic = world_topic(&world);
    for (int i = 0; i < PUBLISHERS; i++)
        world_publisher(&world, topic, EACH, 100);
    world_publish(&world, topic, EACH);
    for (int i = 0; i < ROUNDS; i++) {
        uint32_t before = world.sends;
        world_run(&world);
        if (world.sends - before > most)
            most = world.sends - before;
        world_apply(&world);
        world_finish_all(&world);
        world_wait(&world, 10);
    }
    assert_int_equal(world.sends, PUBLISHERS * EACH);
    assert_in_range(most, 1, MOST);
    world_close(&world);
}

/* Every publisher has a filter that examines the whole of each message of a burst. */
static void test_payloads_are_filtered_over_several_turns(void **state)
{
    enum { PUBLISHERS = 40, MESSAGES = 200, BYTES = 5000 };
    (void)state;
    struct world world;
    char payload[BYTES];
    memset(payload, 'x', sizeof payload);
    payload[0] = payload[BYTES - 1] = '"';
    world_open(&world, 11); /* The port is ready all the time. */
    uint32_t topic = world_topic(&world);
    const struct publisher_options options = {.max_in_flight =
                                                  500, /* It reads as many messages ahead. */
                                              .filter = slice_text("{\"payload\":{\"\":1}}")};
    for (int i = 0; i < PUBLISHERS; i++)
        world_publisher_with(&world, topic, &options);
    world_settle(&world);
    world.payload = slice_of(payload, BYTES);
    world_publish(&world, topic, MESSAGES);
    uint32_t before = world.proposed;
    world_run(&world);
    assert_in_range(world.proposed - before, 1, BOUND_TURN_BYTES / (MESSAGES * BYTES) + 1);
    world_settle(&world);
    struct arena arena = {0};
    assert_int_equal(world_look(&world, 1, &arena).counts.filtered, MESSAGES);
    arena_close(&arena);
    world_close(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CROWD_TEST(test_hanging_targets_do_not_use_all_requests, 1),
        CROWD_TEST(test_a_new_target_gets_its_first_request, 2),
        CROWD_TEST(test_unresponsive_targets_get_a_share, 3),
        CROWD_TEST(test_paused_publishers_do_not_block_the_queue, 4),
        CROWD_TEST(test_deleted_publishers_free_their_requests, 5),
        cmocka_unit_test(test_requests_are_used_in_turn),
        cmocka_unit_test(test_a_new_publisher_is_served_beside_busy_ones),
        cmocka_unit_test(test_free_requests_are_used),
        WORLD_TEST(test_large_messages_go_out_over_several_turns, 1),
        cmocka_unit_test(test_many_requests_go_out_over_several_turns),
        cmocka_unit_test(test_payloads_are_filtered_over_several_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
