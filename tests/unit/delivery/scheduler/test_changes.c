/* Changed options apply immediately, to waiting messages as well. */
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* A read fails now and then, and is repeated after a second. */
enum { SOON_MS = 5000 };

static void test_a_shorter_backoff_applies_to_waiting_messages(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {
        .max_in_flight = 1, .retry_seconds = 3600, .retry_seconds_max = 3600};
    struct slice targets[] = {slice_text("http://a/"), slice_text("http://b/")};
    options.target = targets[0];
    uint32_t down = world_publisher_with(world, TOPIC, &options);
    options.target = targets[1];
    uint32_t picky = world_publisher_with(world, TOPIC, &options);
    world->receivers[down] = RECEIVER_DOWN;
    world->receivers[picky] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 27);
    world_run_for(world, 20 * 1000);
    assert_int_equal(world_counts(world, down).delivered, 0);
    assert_int_equal(world_counts(world, picky).retrying, 3);
    world->receivers[down] = RECEIVER_GOOD;
    options.retry_seconds = 60;
    world_update(world, picky, &options);
    options.target = targets[0];
    world_update(world, down, &options);
    /* Each is retried once, and from then on with the new backoff. */
    uint32_t sends = world_sends(world, picky);
    world_run_for(world, 20 * 1000);
    assert_int_equal(world_counts(world, down).delivered, 27);
    assert_int_equal(world_sends(world, picky), sends + 3);
    world_publish(world, TOPIC, 3); /* Two get through: no outage. */
    world_run_for(world, SOON_MS);
    options.retry_seconds = 90;
    options.target = targets[1];
    world_update(world, picky, &options);
    world_run_for(world, 20 * 1000);
    assert_int_equal(world_sends(world, picky), sends + 10);
    world->receivers[picky] = RECEIVER_GOOD;
    world_run_for(world, 800 * 1000);
    assert_int_equal(world_counts(world, picky).delivered, 30);
}

static void test_a_shorter_life_applies_to_waiting_messages(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.retry_seconds = 3600, .retry_seconds_max = 3600};
    struct slice targets[] = {slice_text("http://a/"), slice_text("http://b/")};
    options.target = targets[0];
    uint32_t tried = world_publisher_with(world, TOPIC, &options);
    options.target = targets[1];
    uint32_t timed = world_publisher_with(world, TOPIC, &options);
    world->receivers[tried] = world->receivers[timed] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 27);
    world_run_for(world, 20 * 1000);
    assert_int_equal(world_counts(world, tried).retrying, 3);
    assert_int_equal(world_counts(world, timed).retrying, 3);
    uint32_t sends = world_sends(world, timed);
    options.expire_after_seconds = 10;
    world_update(world, timed, &options);
    options.expire_after_seconds = 0;
    options.max_attempts = 2;
    options.target = targets[0];
    world_update(world, tried, &options);
    world_run_for(world, SOON_MS);
    assert_int_equal(world_counts(world, tried).dead, 3);
    assert_int_equal(world_counts(world, timed).dead, 3);
    assert_int_equal(world_sends(world, timed), sends);
}

static void test_a_new_target_gets_waiting_messages_at_once(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.retry_seconds = 3600, .retry_seconds_max = 3600};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_PICKY;
    world_publish(world, TOPIC, 7);
    world_run_for(world, SOON_MS);
    assert_int_equal(world_counts(world, publisher).retrying, 1);
    world->receivers[publisher] = RECEIVER_GOOD;
    options.target = slice_text("http://elsewhere/");
    world_update(world, publisher, &options);
    world_run_for(world, SOON_MS);
    assert_int_equal(world_counts(world, publisher).delivered, 7);
}

/* Somebody corrects a password while the circuit is open. */
static void test_new_credentials_are_tried_at_once(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.target = slice_text("http://a/"),
                                        .retry_seconds = 3600,
                                        .retry_seconds_max = 3600,
                                        .client_certificate = slice_text("c"),
                                        .oauth_token_url = slice_text("http://token/")};
    struct slice *credentials[] = {&options.headers,      &options.basic_auth,
                                   &options.bearer_token, &options.client_key,
                                   &options.oauth_scope,  &options.oauth_client_secret};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    for (uint32_t i = 0; i < sizeof credentials / sizeof *credentials; i++) {
        world->receivers[publisher] = RECEIVER_DOWN;
        world_publish(world, TOPIC, 7);
        world_run_for(world, SOON_MS);
        world->receivers[publisher] = RECEIVER_GOOD;
        options.description = slice_text(i % 2 == 0 ? "a" : "b");
        world_update(world, publisher, &options);
        world_run_for(world, SOON_MS);
        assert_int_equal(world_counts(world, publisher).delivered, 7 * i);
        *credentials[i] = slice_of("\1\0n\1\0v", 6); /* A header, for one. */
        world_update(world, publisher, &options);
        world_run_for(world, SOON_MS);
        assert_int_equal(world_counts(world, publisher).delivered, 7 * (i + 1));
    }
}

/* The old target answers after the publisher got a new one: that causes neither a pause nor an
 * outage, and its Retry-After does not count. */
static void test_results_of_an_old_target_do_not_hold_the_new_one(void **state)
{
    struct world *world = *state;
    static const enum receiver receivers[] = {RECEIVER_BUSY, RECEIVER_SILENT, RECEIVER_GONE,
                                              RECEIVER_DOWN};
    struct publisher_options options = {
        .max_in_flight = 8, .retry_seconds = 3600, .retry_seconds_max = 3600};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    for (uint32_t i = 0; i < 4; i++) {
        char target[16];
        world->receivers[publisher] = RECEIVER_HANGS;
        world_publish(world, TOPIC, 10);
        world_run_for(world, SOON_MS);
        assert_int_equal(world_statistics(world, publisher).in_flight, 8);
        snprintf(target, sizeof target, "http://%u/", i);
        options.target = slice_text(target);
        world_update(world, publisher, &options);
        world->receivers[publisher] = receivers[i];
        world_finish_all(world);
        world->receivers[publisher] = RECEIVER_GOOD;
        world->held_until_ms[publisher] = 0;
        world_run_for(world, SOON_MS);
        assert_int_equal(world_counts(world, publisher).delivered, 10 * (i + 1));
    }
}

static void test_at_most_once_applies_to_messages_in_doubt(void **state)
{
    struct world *world = *state;
    struct publisher_options options = {.guarantee = AT_LEAST_ONCE};
    uint32_t publisher = world_publisher_with(world, TOPIC, &options);
    world->receivers[publisher] = RECEIVER_HANGS;
    world_publish(world, TOPIC, 3);
    for (int i = 0; i < 100 && world_sends(world, publisher) < 3; i++) {
        world_run(world);
        world_apply(world);
        world_wait(world, 10);
    }
    assert_int_equal(world_sends(world, publisher), 3);
    world_crash(world);
    options.guarantee = AT_MOST_ONCE;
    world_update(world, publisher, &options);
    world->receivers[publisher] = RECEIVER_GOOD;
    world_settle(world);
    assert_int_equal(world_sends(world, publisher), 3);
    assert_int_equal(world_counts(world, publisher).ambiguous, 3);
    world_decide(world, COMMAND_RETRY, publisher, 2);
    world_settle(world);
    assert_int_equal(world->seen[publisher][2].delivered, 1);
    assert_int_equal(world_counts(world, publisher).ambiguous, 2);
}

/* The target is silent: the message may have arrived, be it before or after a user has retried it.
 * The retry itself is sent, since the user has decided so. */
static void test_at_most_once_applies_after_a_timeout(void **state)
{
    struct world *world = *state;
    for (int retried = 0; retried < 2; retried++) {
        struct publisher_options options = {
            .guarantee = AT_LEAST_ONCE, .retry_seconds = 1000, .retry_seconds_max = 1000};
        uint32_t topic = world_topic(world);
        uint32_t publisher = world_publisher_with(world, topic, &options);
        uint32_t sends = retried == 0 ? 1 : 2;
        world->receivers[publisher] = RECEIVER_SILENT;
        world_publish(world, topic, 1);
        world_run_for(world, SOON_MS);
        if (retried > 0)
            world_decide(world, COMMAND_RETRY, publisher, world->position_last);
        world_run_for(world, SOON_MS);
        assert_int_equal(world_sends(world, publisher), sends);
        options.guarantee = AT_MOST_ONCE;
        world_update(world, publisher, &options);
        world->receivers[publisher] = RECEIVER_GOOD;
        world_settle(world);
        assert_int_equal(world_sends(world, publisher), sends);
        assert_int_equal(world_counts(world, publisher).ambiguous, 1);
        world_decide(world, COMMAND_RETRY, publisher, world->position_last);
        world_settle(world);
        assert_int_equal(world_counts(world, publisher).delivered, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_a_shorter_backoff_applies_to_waiting_messages, 31),
        WORLD_TEST(test_a_shorter_life_applies_to_waiting_messages, 34),
        WORLD_TEST(test_a_new_target_gets_waiting_messages_at_once, 32),
        WORLD_TEST(test_new_credentials_are_tried_at_once, 33),
        WORLD_TEST(test_results_of_an_old_target_do_not_hold_the_new_one, 37),
        WORLD_TEST(test_at_most_once_applies_to_messages_in_doubt, 36),
        WORLD_TEST(test_at_most_once_applies_after_a_timeout, 38),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
