/* Everything that holds messages back, alone and combined with crashes: outages, Retry-After, rate
 * limits, expiry, filters and orders. The world checks each request (world.c: check_order,
 * check_holds). */
#include "tests/unit/delivery/world.h"

#include "base/memory.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- Outages ---- */

static void test_an_outage_uses_no_attempts(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 8, 3);
    world->receivers[publisher] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 3000);
    world_run_for(world, 1000 * 1000);
    struct publisher_counts counts = world_counts(world, publisher);
    struct pipeline_statistics now = world_statistics(world, publisher);
    assert_int_equal(now.circuit.state, CIRCUIT_OPEN);
    assert_int_equal(now.circuit.error.class, ATTEMPT_CONNECT);
    /* Otherwise all attempts would be used by now. */
    assert_int_equal(counts.dead, 0);
    assert_int_equal(counts.backlog, 3000);
    assert_in_range(counts.retrying, 1, 8 + 64);
    /* A probe every four seconds, with jitter, after the first failures. */
    assert_in_range(world_sends(world, publisher), 200, 300);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_counts(world, publisher).delivered, 3000);
    assert_int_equal(world_statistics(world, publisher).circuit.state, CIRCUIT_CLOSED);
}

static void test_resuming_in_an_outage_probes_at_once(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 8, 100);
    world->receivers[publisher] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 100);
    world_run_for(world, 30000);
    uint32_t sends = world_sends(world, publisher);
    while (world_sends(world, publisher) == sends)
        world_run_for(world, 20);
    sends++;
    world_run_for(world, 200);
    assert_int_equal(world_sends(world, publisher), sends);
    world_pause(world, publisher, false);
    world_run_for(world, 200);
    assert_int_equal(world_sends(world, publisher), sends + 1);
}

/* Each new leader continues with the state of the circuit and its backoff. */
static void test_an_outage_over_several_leaders(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 8, 100);
    world->receivers[publisher] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 100);
    world_run_for(world, 20000);
    for (int i = 0; i < 50; i++) {
        world_run_for(world, 20);
        world_apply(world);
        world_crash(world);
        assert_int_equal(world_statistics(world, publisher).circuit.state, CIRCUIT_OPEN);
    }
    assert_true(world_sends(world, publisher) < 40);
}

/* With one request at a time, some messages are always refused: they use their attempts, and the
 * others are delivered. */
static void test_a_refused_message_does_not_block_others(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 1, 12);
    world->receivers[publisher] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 70);
    world_run_for(world, 1000 * 1000);
    struct publisher_counts counts = world_counts(world, publisher);
    assert_int_equal(counts.delivered, 60);
    assert_int_equal(counts.dead, 10);
}

static void test_timeouts_are_an_outage(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.guarantee = AT_MOST_ONCE};
    uint32_t careful = world_publisher_with(world, TOPIC, &options);
    uint32_t other = world_publisher(world, TOPIC, 2, 100);
    world->receivers[careful] = RECEIVER_SILENT;
    world->receivers[other] = RECEIVER_SILENT;
    world_publish(world, TOPIC, 20);
    world_run_for(world, 3000);
    /* Messages that may have arrived are not sent again. */
    assert_true(world_counts(world, careful).ambiguous >= 4);
    for (uint64_t position = 1; position <= 20; position++)
        assert_true(world->seen[careful][position].sends <= 1);
    assert_int_equal(world_counts(world, other).ambiguous, 0);
    assert_int_equal(world_statistics(world, other).circuit.state, CIRCUIT_OPEN);
}

/* ---- Retry-After, 410 ---- */

static void test_retry_after_holds_the_publisher(void **state)
{
    struct world *world = *state;
    uint32_t publisher = world_publisher(world, TOPIC, 1, 1);
    world->receivers[publisher] = RECEIVER_BUSY;
    world_publish(world, TOPIC, 3);
    world_run_for(world, 9000);
    assert_int_equal(world_counts(world, publisher).dead, 0);
    assert_in_range(world_sends(world, publisher), 4, 5);
    assert_true(world_statistics(world, publisher).throttled_until_ms > world->now_ms);
    world_run_for(world, 1000 * 1000);
    assert_int_equal(world_counts(world, publisher).dead, 0);
    assert_int_equal(world_statistics(world, publisher).circuit.state, CIRCUIT_CLOSED);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_counts(world, publisher).backlog, 0);
}

static void test_resuming_ends_retry_after_and_backoffs(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.retry_seconds = 600, .retry_seconds_max = 600};
    uint32_t held = world_publisher_with(world, TOPIC, &options);
    uint32_t backs_off = world_publisher_with(world, TOPIC, &options);
    world->receivers[held] = RECEIVER_BUSY;
    world->receivers[backs_off] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 28);
    world_run_for(world, 100);
    assert_int_equal(world_counts(world, held).backlog, 28);
    assert_int_equal(world_counts(world, backs_off).backlog, 4);
    for (uint32_t id = held; id <= backs_off; id++) {
        world->receivers[id] = RECEIVER_GOOD;
        world_pause(world, id, false);
    }
    world_run_for(world, 1000);
    assert_int_equal(world_counts(world, held).backlog, 0);
    assert_int_equal(world_counts(world, backs_off).backlog, 0);
}

static void test_status_410_pauses_the_publisher(void **state)
{
    struct world *world = *state;
    struct arena arena = {0};
    uint32_t publisher = world_publisher(world, TOPIC, 1, 100);
    world->receivers[publisher] = RECEIVER_GONE;
    world_publish(world, TOPIC, 10);
    world_run_for(world, 20000);
    struct publisher_view found = world_look(world, publisher, &arena);
    assert_true(found.publisher.paused);
    assert_non_null(strstr((const char *)found.publisher.pause_reason.data, "410"));
    assert_int_equal(world_sends(world, publisher), 1);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_pause(world, publisher, false);
    world_settle(world);
    assert_int_equal(world_counts(world, publisher).delivered, 10);
    arena_close(&arena);
}

static void test_status_410_is_one_entry_of_the_history(void **state)
{
    struct world *world = *state;
    const struct history_query query = {.type = HISTORY_PUBLISHER, .limit = 100};
    struct history_page page;
    struct arena arena = {0};
    struct view *view;
    uint32_t pauses = 0;
    uint32_t publisher = world_publisher(world, TOPIC, 16, 100);
    world_publish(world, TOPIC, 100);
    world_settle(world);
    world->receivers[publisher] = RECEIVER_GONE;
    world_publish(world, TOPIC, 100);
    /* Each answer makes the publisher step, also while its pause is not applied yet. */
    for (int i = 0; i < 50; i++) {
        do
            world_run(world);
        while (world_finish_one(world));
        world_apply(world);
        world->now_ms += 20;
    }
    assert_int_equal(store_commit(world->store, NULL), 0);
    assert_int_equal(view_begin(world->store, &view, NULL), 0);
    assert_int_equal(query_history(view, &query, &arena, &page, NULL), 0);
    view_end(view);
    for (uint32_t i = 0; i < page.count; i++)
        pauses += page.entries[i].row.action == HISTORY_PAUSED;
    arena_close(&arena);
    assert_int_equal(pauses, 1);
}

/* ---- Rate, age, filter ---- */

static void test_the_rate_is_kept(void **state)
{
    struct world *world = *state;
    static const uint32_t rates[] = {1, 7, 30};
    uint32_t ids[3];
    for (int i = 0; i < 3; i++) {
        struct publisher_options options = {.rate_limit_per_second = rates[i], .max_in_flight = 16};
        ids[i] = world_publisher_with(world, TOPIC, &options);
    }
    world_publish(world, TOPIC, 400);
    world_run_for(world, 10000);
    for (int i = 0; i < 3; i++) {
        assert_in_range(world_sends(world, ids[i]), rates[i] * 9, rates[i] * 10 + 2);
        /* Few messages are granted ahead. */
        assert_true(world_counts(world, ids[i]).open <= 1 + rates[i] / 4 + 1);
    }
}

static void test_old_messages_expire(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.expire_after_seconds = 60};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 14);
    world_run_for(world, 70000); /* The circuit is open until a probe. */
    struct publisher_counts counts = world_counts(world, publisher);
    assert_int_equal(counts.delivered, 12);
    assert_int_equal(counts.dead, 2);
    assert_int_equal(counts.last_error.class, ATTEMPT_EXPIRED);
    /* Messages that expire during a pause are not sent. */
    world_pause(world, publisher, true);
    world_publish(world, TOPIC, 5);
    world_run_for(world, 61000);
    world_pause(world, publisher, false);
    world_settle(world);
    counts = world_counts(world, publisher);
    assert_int_equal(counts.dead, 7);
    assert_int_equal(counts.delivered, 12);
    /* A user may still retry one. */
    world->receivers[publisher] = RECEIVER_GOOD;
    world_decide(world, COMMAND_RETRY, publisher, 15);
    world_settle(world);
    assert_int_equal(world_counts(world, publisher).delivered, 13);
}

/* An expired message can be retried, even if it was discarded before any attempt that counted. */
static void test_a_discarded_probe_can_be_retried(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .expire_after_seconds = 60, .max_in_flight = 1, .max_attempts = 2};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_DOWN;
    world_publish(world, TOPIC, 100);
    world_run_for(world, 30000);
    uint64_t last = 100; /* A probe: it used no attempt. */
    while (world->seen[publisher][last].sends == 0)
        last--;
    assert_in_range(last, 2, 99);
    uint32_t sends = world->seen[publisher][last].sends;
    world_decide(world, COMMAND_DISCARD, publisher, last);
    world_run_for(world, 60000);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world->seen[publisher][last].sends, sends);
    world_decide(world, COMMAND_RETRY, publisher, last);
    world_settle(world);
    assert_int_equal(world->seen[publisher][last].delivered, 1);
}

static const char *const only_a = "{\"attributes\":{\"kind\":\"a\"}}";

static void expect_filtered(struct world *world, uint32_t id, uint64_t upto)
{
    uint64_t wanted = 0;
    for (uint64_t position = 1; position <= upto; position++)
        wanted += world->messages[position].wanted;
    struct publisher_counts counts = world_counts(world, id);
    assert_int_equal(counts.delivered, wanted);
    assert_int_equal(counts.filtered, upto - wanted);
    assert_int_equal(counts.backlog, 0);
}

/* For a publisher that reads from the cache, and one that reads the store. */
static void test_a_filter_selects_messages(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.filter = slice_text(only_a)};
    uint32_t cached = world_publisher_with(world, TOPIC, &options);
    world_publish(world, TOPIC, 2000);
    world_settle(world);
    uint32_t stored = world_publisher_with(world, TOPIC, &options);
    world_settle(world);
    expect_filtered(world, cached, 2000);
    expect_filtered(world, stored, 2000);
}

static void test_a_new_filter_applies_to_waiting_messages(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.max_in_flight = 1};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world_publish(world, TOPIC, 300);
    for (int i = 0; i < 100; i++) {
        world_run(world);
        world_apply(world);
        world_finish_one(world);
    }
    uint32_t before = world_sends(world, publisher);
    assert_in_range(before, 2, 200);
    options.filter = slice_text(only_a);
    options.target = slice_text("http://moved/");
    world_update(world, publisher, &options);
    world->options[publisher].filter = slice_of(NULL, 0); /* One was open. */
    world_settle(world);
    uint64_t wanted = 0;
    for (uint64_t position = before + 2; position <= 300; position++)
        wanted += world->messages[position].wanted;
    assert_in_range(world_sends(world, publisher), before + wanted, before + wanted + 2);
}

/* ---- Orders ---- */

static void test_strict_ordering_waits_for_its_first_message(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .ordering = ORDERING_STRICT, .on_poison = POISON_BLOCK, .max_attempts = 2};
    uint32_t blocks = world_publisher_with(world, TOPIC, &options);
    options.on_poison = POISON_DEAD_LETTER;
    uint32_t goes_on = world_publisher_with(world, TOPIC, &options);
    world->receivers[blocks] = RECEIVER_PICKY;
    world->receivers[goes_on] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 70);
    world_run_for(world, 100 * 1000);
    struct publisher_counts counts = world_counts(world, blocks);
    assert_int_equal(counts.delivered, 6);
    assert_int_equal(counts.dead, 0);
    assert_int_equal(counts.retrying, 1);
    counts = world_counts(world, goes_on);
    assert_int_equal(counts.delivered, 60);
    assert_int_equal(counts.dead, 10);
    /* A user discards the first message. */
    world_decide(world, COMMAND_DISCARD, blocks, 7);
    world_run_for(world, 10 * 1000);
    assert_int_equal(world_counts(world, blocks).delivered, 12);
}

static void test_a_blocked_key_does_not_block_others(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .ordering = ORDERING_KEY, .on_poison = POISON_BLOCK, .max_in_flight = 8, .max_attempts = 2};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_PICKY;
    world_publish_keyed(world, TOPIC, 300);
    world_run_for(world, 120 * 1000);
    /* Each key is stuck at its first refused message. Of the messages without a key, only the
     * refused ones are missing. */
    struct publisher_counts counts = world_counts(world, publisher);
    uint64_t expected = 0;
    uint64_t stuck[8] = {0};
    for (uint64_t position = 1; position <= 300; position++) {
        uint64_t key = world->messages[position].key;
        bool held = false;
        for (int i = 0; i < 8 && key != 0; i++)
            held |= stuck[i] == key;
        if (!held && position % 7 == 0 && key != 0)
            for (int i = 0; i < 8; i++)
                if (stuck[i] == 0) {
                    stuck[i] = key;
                    break;
                }
        expected += !held && position % 7 != 0;
    }
    assert_int_equal(counts.delivered, expected);
    assert_true(counts.parked > 100);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_settle(world);
    counts = world_counts(world, publisher);
    assert_int_equal(counts.parked, 0);
    assert_int_equal(counts.backlog, 0);
}

/* After the ordering changes, parked messages are sent before new ones. */
static void test_the_ordering_changes(void **state)
{
    static const enum ordering others[] = {ORDERING_NONE, ORDERING_STRICT};
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct world world;
        world_open(&world, 13);
        uint32_t topic = world_topic(&world);
        struct publisher_options options = {
            .ordering = ORDERING_KEY, .filter = slice_text(only_a), .max_in_flight = 8};
        uint32_t publisher = world_publisher_with(&world, topic, &options);
        world.receivers[publisher] = RECEIVER_PICKY;
        world_publish_keyed(&world, topic, 300);
        world_run_for(&world, 60 * 1000);
        assert_true(world_counts(&world, publisher).parked > 50);
        options.ordering = others[i];
        options.target = world.options[publisher].target;
        world_update(&world, publisher, &options);
        world.options[publisher].ordering = ORDERING_NONE; /* For checks. */
        world.receivers[publisher] = RECEIVER_GOOD;
        world_settle(&world);
        expect_filtered(&world, publisher, 300);
        world_close(&world);
    }
}

/* ---- All together ---- */

static struct publisher_options any_options(struct world *world)
{
    struct publisher_options options = {
        .max_in_flight = 1 + (uint32_t)world_random(world, 8),
        .ordering = (enum ordering)world_random(world, 3),
        .on_poison = POISON_BLOCK,
    };
    if (world_random(world, 3) == 0)
        options.filter = slice_text(only_a);
    if (world_random(world, 4) == 0)
        options.rate_limit_per_second = 20 + (uint32_t)world_random(world, 50);
    return options;
}

static void any_event(struct world *world, const uint32_t topics[2])
{
    static const enum receiver receivers[] = {RECEIVER_GOOD, RECEIVER_FLAKY, RECEIVER_DOWN,
                                              RECEIVER_BUSY, RECEIVER_PICKY};
    uint64_t dice = world_random(world, 1000);
    uint32_t any = 1 + (uint32_t)world_random(world, world->publishers);
    if (dice < 60 && world->position_last < 1500)
        world_publish_keyed(world, topics[world_random(world, 2)],
                            1 + (uint32_t)world_random(world, 8));
    else if (dice < 400)
        world_finish_one(world);
    else if (dice < 600)
        world_apply(world);
    else if (dice < 740)
        world_wait(world, world_random(world, 900));
    else if (dice < 750)
        world_pause(world, any, world_random(world, 2) == 0);
    else if (dice < 756)
        world_crash(world);
    else if (dice < 766)
        world->receivers[any] = receivers[world_random(world, 5)];
    else if (dice < 772 && world->position_last > 0)
        world_decide(world, world_random(world, 2) == 0 ? COMMAND_RETRY : COMMAND_DISCARD, any,
                     1 + world_random(world, world->position_last));
    else
        world_run(world);
}

static void run_chaos(uint64_t seed)
{
    struct world world;
    uint32_t topics[2];
    printf("seed %llu\n", (unsigned long long)seed);
    world_open(&world, seed);
    for (int i = 0; i < 2; i++)
        topics[i] = world_topic(&world);
    for (int i = 0; i < 6; i++) {
        struct publisher_options options = any_options(&world);
        world_publisher_with(&world, topics[i % 2], &options);
    }
    for (int i = 0; i < 4000; i++)
        any_event(&world, topics);
    for (uint32_t id = 1; id <= world.publishers; id++) {
        world.receivers[id] = RECEIVER_GOOD;
        world_pause(&world, id, false);
    }
    world_apply(&world);
    world_settle(&world);
    for (uint32_t id = 1; id <= world.publishers; id++) {
        struct publisher_counts counts = world_counts(&world, id);
        assert_int_equal(counts.backlog, 0);
        assert_int_equal(counts.open + counts.parked + counts.retrying, 0);
        for (uint64_t p = 1; p <= world.position_last; p++) {
            const struct seen *seen = &world.seen[id][p];
            if (world.messages[p].topic != topics[(id - 1) % 2] ||
                (world.options[id].filter.length > 0 && !world.messages[p].wanted))
                assert_int_equal(seen->sends, 0);
            else if (!seen->redriven)
                assert_true(seen->delivered > 0);
        }
    }
    world_close(&world);
}

static void test_chaos(void **state)
{
    (void)state;
    uint64_t first = random_seed(500);
    for (uint64_t seed = first; seed < first + 20; seed++)
        run_chaos(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_an_outage_uses_no_attempts, 1),
        WORLD_TEST(test_resuming_in_an_outage_probes_at_once, 1),
        WORLD_TEST(test_an_outage_over_several_leaders, 2),
        WORLD_TEST(test_a_refused_message_does_not_block_others, 3),
        WORLD_TEST(test_timeouts_are_an_outage, 4),
        WORLD_TEST(test_retry_after_holds_the_publisher, 5),
        WORLD_TEST(test_resuming_ends_retry_after_and_backoffs, 30),
        WORLD_TEST(test_status_410_pauses_the_publisher, 6),
        WORLD_TEST(test_status_410_is_one_entry_of_the_history, 6),
        WORLD_TEST(test_the_rate_is_kept, 7),
        WORLD_TEST(test_old_messages_expire, 8),
        WORLD_TEST(test_a_discarded_probe_can_be_retried, 35),
        WORLD_TEST(test_a_filter_selects_messages, 9),
        WORLD_TEST(test_a_new_filter_applies_to_waiting_messages, 10),
        WORLD_TEST(test_strict_ordering_waits_for_its_first_message, 11),
        WORLD_TEST(test_a_blocked_key_does_not_block_others, 12),
        cmocka_unit_test(test_the_ordering_changes),
        cmocka_unit_test(test_chaos),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
