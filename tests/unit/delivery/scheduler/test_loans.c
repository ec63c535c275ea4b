/* Large messages wait for memory (scheduler_loans.c), but no publisher waits for ever. The messages are
 * larger than a node accepts, so that a few publishers use up all of it. */
#include "tests/unit/delivery/world.h"

#include "base/bounds.h"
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

/* ---- Reads that need the whole reserve; their payloads are only a length ---- */

static struct delivery_read last_read;

static void note_read(void *, const struct delivery_read *read)
{
    last_read = *read;
}

/* Adds a publisher whose target has last answered at this time; 0: it is silent. */
static struct delivery_publisher *add_publisher(struct world *world, uint64_t alive_ms)
{
    uint32_t id = world_publisher(world, TOPIC, 1, 1);
    struct delivery_publisher *publisher = table_get(&world->scheduler->publishers, id);
    scheduler_count_requests(world->scheduler, publisher, 0, alive_ms != 0);
    publisher->alive_ms = alive_ms;
    world->scheduler->port.read = note_read;
    last_read = (struct delivery_read){};
    return publisher;
}

static bool affords(struct world *world, struct delivery_publisher *publisher, uint32_t count)
{
    struct feed_item items[2] = {{.message.payload.length = BOUND_BORROWED_BYTES}};
    const struct delivery_read read = {.kind = READ_FEED,
                                       .publisher_id = pipeline_id(publisher->pipeline),
                                       .bytes = SIZE_MAX,
                                       .items = items,
                                       .item_count = count};
    return scheduler_affords_read(world->scheduler, publisher, &read, world->now_ms);
}

/* Lets the publisher hold no message. Returns the id of the one that gets a loan then, or 0. */
static uint32_t next_borrower(struct world *world, struct delivery_publisher *publisher)
{
    last_read.publisher_id = 0;
    scheduler_count_memory(world->scheduler, publisher, 0);
    scheduler_lend(world->scheduler, world->now_ms);
    return last_read.publisher_id;
}

static void test_loans_go_by_turns_to_the_latest_sign_of_life_and_the_longest_wait(void **state)
{
    static const uint32_t turns[] = {5, 2, 4, 3};
    struct world *world = *state;
    struct delivery_publisher *borrower = add_publisher(world, 1);
    assert_true(affords(world, borrower, 1));
    for (uint32_t id = 2; id <= 5; id++)
        assert_false(affords(world, add_publisher(world, id), 1));
    for (size_t i = 0; i < sizeof turns / sizeof *turns; i++) {
        assert_int_equal(next_borrower(world, borrower), turns[i]);
        borrower = table_get(&world->scheduler->publishers, turns[i]);
        scheduler_read_done(world->scheduler, &last_read, ERR_BUSY, world->now_ms);
    }
}

/* Each step of the publisher would otherwise pass the loan on, and all waiting reads would start. */
static void test_a_loan_lasts_until_its_read_has_ended(void **state)
{
    struct world *world = *state;
    struct delivery_publisher *first = add_publisher(world, 1);
    struct delivery_publisher *second = add_publisher(world, 1);
    struct delivery_publisher *third = add_publisher(world, 1);
    assert_true(affords(world, first, 1));
    assert_false(affords(world, second, 1));
    assert_false(affords(world, third, 1));
    assert_int_equal(next_borrower(world, first), 2);
    const struct delivery_read read = last_read;
    assert_int_equal(next_borrower(world, second), 0);
    scheduler_read_done(world->scheduler, &read, ERR_BUSY, world->now_ms);
    assert_int_equal(next_borrower(world, second), 3);
}

/* Small messages need no loan, even if the allowance has shrunk while they were read. */
static void test_a_read_that_can_be_shorter_is_repeated_without_a_loan(void **state)
{
    struct world *world = *state;
    struct delivery_publisher *publisher = add_publisher(world, 1);
    assert_false(affords(world, publisher, 2));
    assert_int_equal(last_read.bytes, scheduler_allowance(world->scheduler, publisher));
    assert_int_equal(world->scheduler->borrowed_bytes, 0);
}

static void test_silent_targets_leave_half_of_the_memory_however_much_they_hold(void **state)
{
    struct world *world = *state;
    for (uint32_t id = 1; id <= CROWD; id++)
        scheduler_count_memory(world->scheduler, add_publisher(world, 0), BYTES);
    assert_int_equal(scheduler_allowance(world->scheduler, add_publisher(world, 1)),
                     BOUND_HELD_BYTES / 2 / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_messages_behind_a_failed_one_keep_no_memory_from_others, 1),
        WORLD_TEST(test_busy_publishers_let_the_others_have_their_turn, 2),
        WORLD_TEST(test_untried_publishers_get_the_last_loans_one_by_one, 3),
        WORLD_TEST(test_open_messages_are_not_read_twice, 4),
        WORLD_TEST(test_a_crowd_with_slow_targets_does_not_narrow_another_topic, 3),
        WORLD_TEST(test_loans_go_by_turns_to_the_latest_sign_of_life_and_the_longest_wait, 5),
        WORLD_TEST(test_a_loan_lasts_until_its_read_has_ended, 6),
        WORLD_TEST(test_a_read_that_can_be_shorter_is_repeated_without_a_loan, 7),
        WORLD_TEST(test_silent_targets_leave_half_of_the_memory_however_much_they_hold, 8),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
