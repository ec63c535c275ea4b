/* The law of opening ahead, on the real scheduler and store: a quick receiver of a default publisher gets
 * far more than a window for each commit, and that shows nowhere else. The world checks that it never
 * gets more than max_in_flight requests at once, and no message twice without a flag. */
#include "tests/unit/delivery/world_internal.h"

#include "base/bounds.h"
#include "storage/model/options.h"
#include "storage/query/query.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

enum { PUBLISHER = 1, BACKLOG = 6000, TRIPS_A_COMMIT = 8 };

static struct publisher_options defaults(void)
{
    struct publisher_options options;
    publisher_options_init(&options);
    publisher_options_reset_in_flight(&options);
    return options;
}

static void begin(struct world *world, struct publisher_options options)
{
    world->steady = true;
    assert_int_equal(world_publisher_with(world, TOPIC, &options), PUBLISHER);
    for (uint32_t count = 0; count < BACKLOG; count += 500)
        world_publish(world, TOPIC, 500);
}

/* Lets the receiver answer several times during each commit. Returns the most that were open. */
static uint64_t commit(struct world *world, uint32_t times)
{
    uint64_t most = 0;
    for (; times > 0; times--) {
        for (int trip = 0; trip < TRIPS_A_COMMIT; trip++) {
            world_wait(world, 2);
            world_finish_all(world);
            world_run(world);
        }
        world_apply(world);
        most = MAX(most, world_counts(world, PUBLISHER).open);
    }
    return most;
}

/* Stops just after a commit, with far more open than a window. */
static void open_ahead(struct world *world)
{
    begin(world, defaults());
    for (int times = 0; commit(world, 1) <= 3 * defaults().max_in_flight; times++)
        assert_true(times < 40);
    world->receivers[PUBLISHER] = RECEIVER_HANGS;
    world_run(world);
}

static void test_a_quick_receiver_gets_several_windows_for_each_commit(void **state)
{
    struct world *world = *state;
    open_ahead(world);
    world->receivers[PUBLISHER] = RECEIVER_GOOD;
    uint32_t before = world_sends(world, PUBLISHER);
    assert_true(commit(world, 10) <= BOUND_OPEN_POSITIONS);
    assert_true(world_sends(world, PUBLISHER) - before > 10 * 2 * defaults().max_in_flight);
    world_settle(world);
    assert_int_equal(world_sends(world, PUBLISHER), BACKLOG);
}

static void test_other_options_open_no_more_than_max_in_flight(void **)
{
    struct publisher_options all[] = {defaults(), defaults(), defaults(), defaults()};
    all[0].max_in_flight = NARROW_IN_FLIGHT;
    all[1].guarantee = AT_MOST_ONCE;
    all[2].ordering = ORDERING_KEY;
    all[3].ordering = ORDERING_URL;
    all[3].path_template = slice_text("/{{/id}}");
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct world world;
        world_open(&world, 1);
        world_topic(&world);
        begin(&world, all[i]);
        assert_in_range(commit(&world, 40), 1, all[i].max_in_flight);
        world_close(&world);
    }
}

static void test_a_leader_without_a_majority_opens_nothing_ahead(void **state)
{
    struct world *world = *state;
    world->restrictions.lacks_lease = true;
    begin(world, defaults());
    assert_in_range(commit(world, 40), 1, defaults().max_in_flight);
}

static void test_a_full_store_opens_nothing_ahead(void **state)
{
    struct world *world = *state;
    world->restrictions.full = true;
    begin(world, defaults());
    assert_in_range(commit(world, 40), 1, defaults().max_in_flight);
}

static void assert_only_requests_are_open(struct world *world)
{
    struct publisher_counts counts = world_counts(world, PUBLISHER);
    assert_in_range(counts.open, 0, defaults().max_in_flight);
    assert_true(counts.unsent > 0);
    assert_int_equal(counts.retrying, counts.unsent);
}

static void test_what_a_slow_receiver_cannot_take_goes_back_as_pending(void **state)
{
    struct world *world = *state;
    open_ahead(world);
    world_run_for(world, 3000);
    assert_only_requests_are_open(world);
    world->receivers[PUBLISHER] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_sends(world, PUBLISHER), BACKLOG);
    assert_int_equal(world->marked, 0);
}

static void test_at_most_once_takes_them_back_at_once(void **state)
{
    struct world *world = *state;
    struct publisher_options options = defaults();
    open_ahead(world);
    options.guarantee = AT_MOST_ONCE;
    world_update(world, PUBLISHER, &options);
    world_run_for(world, 10);
    assert_only_requests_are_open(world);
}

static void test_a_message_that_is_open_but_unsent_can_be_discarded(void **state)
{
    struct world *world = *state;
    uint64_t position = BACKLOG;
    open_ahead(world);
    while (!world_is_open(world, PUBLISHER, position))
        position--;
    assert_int_equal(world->seen[PUBLISHER][position].sends, 0);
    scheduler_expect_discard(world->scheduler, PUBLISHER, position, world->now_ms);
    struct encoder command = {};
    command_decision_encode(
        &command, COMMAND_DISCARD, world->now_ms,
        &(struct command_decision){.message_id = position, .publisher_id = PUBLISHER});
    assert_int_equal(world_command_now(world, &command).code, 0);
    world->receivers[PUBLISHER] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_sends(world, PUBLISHER), BACKLOG - 1);
}

static void test_a_crash_loses_nothing_that_was_open(void **state)
{
    struct world *world = *state;
    open_ahead(world);
    world_crash(world);
    world_run_for(world, 3000);
    assert_in_range(world_counts(world, PUBLISHER).open, 0, defaults().max_in_flight);
    world->receivers[PUBLISHER] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_counts(world, PUBLISHER).delivered, BACKLOG);
    assert_in_range(world->marked, 1, BOUND_OPEN_POSITIONS);
}

/* ---- Requests that are queued in the target ---- */

static struct {
    struct target_result results[BOUND_OPEN_POSITIONS];
    uint64_t positions[BOUND_OPEN_POSITIONS];
    uint32_t count;
    uint32_t queued; /* All so far. */
    uint32_t fresh;  /* Likewise. */
    uint32_t others; /* Requests of other publishers, which are never answered. */
} held;

static void hold(void *, const struct delivery_send *send)
{
    uint32_t window = defaults().max_in_flight;
    if (send->publisher_id != PUBLISHER) {
        held.others++;
        return;
    }
    assert_int_equal(send->in_flight_max, held.count < window ? 0 : window);
    held.fresh += send->fresh;
    held.queued += send->in_flight_max != 0;
    held.positions[held.count] = send->shared->message.id;
    held.results[held.count++] =
        (struct target_result){.publisher_id = send->publisher_id, .token = send->token};
}

static void ignore(void *, uint32_t)
{
}

/* Answers all requests. If the first one fails, the queued ones come back unsent. */
static void answer(struct world *world, bool fails)
{
    const struct attempt good = {.class = ATTEMPT_OK, .status = 200, .duration_ms = 1};
    const struct attempt bad = {.class = ATTEMPT_HTTP_5XX, .status = 500, .duration_ms = 1};
    world_wait(world, 2);
    for (uint32_t i = 0; i < held.count; i++) {
        held.results[i].attempt = fails && i == 0 ? &bad : &good;
        if (fails && i >= defaults().max_in_flight)
            held.results[i].end = TARGET_NOT_SENT;
        (void)scheduler_report(world->scheduler, &held.results[i], world->now_ms);
    }
    held.count = 0;
    for (int i = 0; i < 4; i++) {
        world_run(world);
        world_finish_all(world);
    }
    assert_true(world_statistics(world, PUBLISHER).in_flight <= defaults().max_in_flight);
    assert_true(scheduler_statistics(world->scheduler).sends_in_flight <= defaults().max_in_flight);
}

/* Stops when at least `count` requests are queued. */
static void queue(struct world *world, uint32_t count)
{
    static const struct delivery_port target = {.send = hold, .recall = ignore, .cancel = ignore};
    held = (typeof(held)){};
    world->target = &target;
    world->queues = true;
    world_crash(world);
    begin(world, defaults());
    for (int times = 1; held.count < defaults().max_in_flight + count; times++) {
        assert_true(times < 400);
        if (times % TRIPS_A_COMMIT == 0)
            world_apply(world);
        answer(world, false);
    }
}

static void test_requests_are_queued_only_while_all_succeed(void **state)
{
    struct world *world = *state;
    queue(world, 1);
    uint32_t queued = held.queued;
    answer(world, true);
    for (int times = 0; times < 20; times++) {
        world_apply(world);
        answer(world, false);
    }
    assert_int_equal(held.queued, queued);
}

/* So a receiver that dies costs only one window of messages an attempt. */
static void test_requests_whose_connections_broke_go_again_first(void **state)
{
    const struct attempt broken = {.class = ATTEMPT_PROTOCOL};
    struct world *world = *state;
    uint32_t window = defaults().max_in_flight;
    queue(world, 1);
    for (uint32_t i = held.count; i-- > 0;) {
        held.results[i].attempt = &broken;
        held.results[i].end = i < window ? TARGET_STALE : TARGET_NOT_SENT;
        (void)scheduler_report(world->scheduler, &held.results[i], world->now_ms);
    }
    held.count = held.fresh = 0;
    world_run(world);
    assert_in_range(held.count, 1, window);
    assert_int_equal(held.fresh, held.count);
}

/* Answers only the oldest requests, so that the others stay queued. */
static void answer_some(struct world *world)
{
    const struct attempt good = {.class = ATTEMPT_OK, .status = 200, .duration_ms = 1};
    uint32_t count = MIN(held.count, 16);
    world_wait(world, 20);
    for (uint32_t i = 0; i < count; i++) {
        held.results[i].attempt = &good;
        (void)scheduler_report(world->scheduler, &held.results[i], world->now_ms);
    }
    held.count -= count;
    memmove(held.results, held.results + count, held.count * sizeof *held.results);
    memmove(held.positions, held.positions + count, held.count * sizeof *held.positions);
    for (int i = 0; i < 4; i++) {
        world_run(world);
        world_finish_all(world);
    }
}

static void test_requests_that_come_back_unsent_keep_their_turn(void **state)
{
    struct world *world = *state;
    queue(world, 100);
    answer_some(world);
    world_apply(world); /* Later messages become ready. */
    assert_true(world_counts(world, PUBLISHER).open > held.count);
    uint64_t first_queued = held.positions[defaults().max_in_flight];
    answer(world, true);
    assert_int_equal(held.positions[0], first_queued);
}

static void test_queued_requests_keep_no_other_publisher_waiting(void **state)
{
    struct world *world = *state;
    const struct publisher_options options = defaults();
    queue(world, 100);
    (void)world_publisher_with(world, TOPIC, &options);
    world_publish(world, TOPIC, 100);
    for (int times = 0; times < 60; times++) {
        world_apply(world);
        answer_some(world);
    }
    assert_int_equal(held.others, NARROW_IN_FLIGHT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_a_quick_receiver_gets_several_windows_for_each_commit, 1),
        cmocka_unit_test(test_other_options_open_no_more_than_max_in_flight),
        WORLD_TEST(test_a_leader_without_a_majority_opens_nothing_ahead, 2),
        WORLD_TEST(test_what_a_slow_receiver_cannot_take_goes_back_as_pending, 3),
        WORLD_TEST(test_at_most_once_takes_them_back_at_once, 4),
        WORLD_TEST(test_a_message_that_is_open_but_unsent_can_be_discarded, 5),
        WORLD_TEST(test_a_crash_loses_nothing_that_was_open, 6),
        WORLD_TEST(test_requests_are_queued_only_while_all_succeed, 7),
        WORLD_TEST(test_requests_whose_connections_broke_go_again_first, 8),
        WORLD_TEST(test_requests_that_come_back_unsent_keep_their_turn, 9),
        WORLD_TEST(test_queued_requests_keep_no_other_publisher_waiting, 10),
        WORLD_TEST(test_a_full_store_opens_nothing_ahead, 11),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
