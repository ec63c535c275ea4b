/* Large messages wait for memory (scheduler_loans.c), but no publisher waits for ever. The messages are
 * larger than a node accepts, so that a few publishers use up all of it. */
#include "tests/unit/delivery/world.h"

#include "src/delivery/scheduler/scheduler_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { CROWD = 60, BYTES = 8 * 1024 * 1024 };

static void publish_large(struct world *world, uint32_t topic_id, uint32_t count)
{
    static uint8_t payload[BYTES];
    world->payload = slice_of(memset(payload, '1', BYTES), BYTES);
    while (count-- > 0)
        world_publish(world, topic_id, 1);
}

static void test_messages_behind_a_failed_one_keep_no_memory_from_others(void **state)
{
    struct world *world = *state;
    world->steady = true;
    for (uint32_t id = 1; id <= CROWD; id++) {
        world_publisher_with(world, TOPIC,
                             &(struct publisher_options){.ordering = ORDERING_STRICT,
                                                         .max_attempts = 100,
                                                         .retry_seconds = 60,
                                                         .retry_seconds_max = 60});
        world->receivers[id] = RECEIVER_PICKY;
    }
    uint32_t topic_id = world_topic(world);
    uint32_t healthy = world_publisher(world, topic_id, 1, 1);
    world_publish(world, TOPIC, 6);
    publish_large(world, TOPIC, 2); /* The first one fails. */
    world_run_for(world, 5000);
    publish_large(world, topic_id, 1);
    world_run_for(world, 5000);
    assert_int_equal(world_sends(world, healthy), 1);
    for (uint32_t id = 1; id <= CROWD; id++) {
        assert_int_equal(world->seen[id][7].sends, 1);
        world->receivers[id] = RECEIVER_GOOD;
    }
    world_run_for(world, 120 * 1000);
    for (uint32_t id = 1; id <= CROWD; id++)
        assert_int_equal(world->seen[id][8].delivered, 1);
}

static uint32_t least_sends(const struct world *world)
{
    uint32_t least = UINT32_MAX;
    for (uint32_t id = 1; id <= CROWD; id++)
        least = world_sends(world, id) < least ? world_sends(world, id) : least;
    return least;
}

/* A quarter of the crowd has never had an answer. */
static void test_busy_publishers_let_the_others_have_their_turn(void **state)
{
    enum { MESSAGES = 16 };
    struct world *world = *state;
    world->steady = true;
    for (uint32_t id = 1; id <= CROWD; id++) {
        world_publisher(world, TOPIC, 1, 1);
        if (id == CROWD * 3 / 4) {
            world_publish(world, TOPIC, 1);
            world_settle(world);
        }
    }
    publish_large(world, TOPIC, MESSAGES);
    uint32_t before = world->sends;
    while (least_sends(world) < 2) {
        world_run(world);
        world_apply(world);
        world_run(world);
        world_finish_all(world);
        world_wait(world, 1);
        assert_in_range(world->sends - before, 0, 8 * CROWD);
    }
}

/* The crowd has one copy of its message, but counts it as often as would use up all memory. */
static void test_a_crowd_with_slow_targets_does_not_narrow_another_topic(void **state)
{
    enum { IN_FLIGHT = 16, SMALL = 200 * 1000 };
    static uint8_t payload[SMALL];
    struct world *world = *state;
    world->steady = true;
    for (uint32_t id = 1; id <= CROWD; id++)
        world_publisher(world, TOPIC, 1, 1);
    uint32_t topic_id = world_topic(world);
    uint32_t other = world_publisher(world, topic_id, IN_FLIGHT, 1);
    world_publish(world, TOPIC, 1);
    world_publish(world, topic_id, 1);
    world_settle(world);
    for (uint32_t id = 1; id <= other; id++)
        world->receivers[id] = RECEIVER_HANGS;
    publish_large(world, TOPIC, 1);
    world_run_for(world, 1000);
    assert_int_equal(least_sends(world), 2);
    world->payload = slice_of(memset(payload, '1', SMALL), SMALL);
    world_publish(world, topic_id, IN_FLIGHT);
    world_run_for(world, 2000);
    assert_int_equal(world->open[other], IN_FLIGHT);
}

/* Each has a topic of its own, so that no message's cost is shared. */
static void test_untried_publishers_get_the_last_loans_one_by_one(void **state)
{
    struct world *world = *state;
    world->steady = true;
    for (uint32_t id = 1; id <= CROWD; id++) {
        uint32_t topic_id = world_topic(world);
        world->receivers[world_publisher(world, topic_id, 1, 1)] = RECEIVER_HANGS;
        world_update(world, id, &world->options[id]); /* A change counts as a sign of life. */
    }
    for (uint32_t id = 1; id <= CROWD / 2; id++)
        publish_large(world, TOPIC + id, 1);
    world_run_for(world, 1000);
    uint32_t at_once = world->sends;
    world_run_for(world, 10 * 1000);
    assert_in_range(world->sends - at_once, 2, 4);
}

/* No read of open messages can be shorter, so a second one would only cost time. */
static void test_open_messages_are_not_read_twice(void **state)
{
    struct world *world = *state;
    struct feed_item items[2] = {};
    const struct delivery_read read = {.kind = READ_OPEN,
                                       .publisher_id = world_publisher(world, TOPIC, 2, 1),
                                       .bytes = SIZE_MAX,
                                       .items = items,
                                       .item_count = 2};
    items[0].message.payload.length = items[1].message.payload.length = (size_t)20 * BYTES;
    assert_true(scheduler_affords_read(world->scheduler,
                                       table_get(&world->scheduler->publishers, read.publisher_id),
                                       &read, world->now_ms));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_messages_behind_a_failed_one_keep_no_memory_from_others, 1),
        WORLD_TEST(test_busy_publishers_let_the_others_have_their_turn, 2),
        WORLD_TEST(test_untried_publishers_get_the_last_loans_one_by_one, 3),
        WORLD_TEST(test_open_messages_are_not_read_twice, 4),
        WORLD_TEST(test_a_crowd_with_slow_targets_does_not_narrow_another_topic, 3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
