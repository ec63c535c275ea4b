/* Messages that are granted in the entry that stores them. */
#include "tests/unit/delivery/pipeline_fixture.h"

#include "src/delivery/scheduler/early_grant.h"
#include "src/delivery/scheduler/scheduler.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { LAST = 7 };

/* A publisher, and two messages that were just proposed. */
static void open_with_two(struct pipeline_fixture *fixture, uint64_t next, uint32_t max_in_flight,
                          struct prefetched two[2])
{
    struct pipeline_view view = view_of_publisher(next, LAST);
    view.publisher.options.max_in_flight = max_in_flight;
    fixture_open(fixture, &view);
    two[0] = fixture_message(fixture, LAST + 1, 0);
    two[1] = fixture_message(fixture, LAST + 2, 0);
}

static void grant_early(struct pipeline_fixture *fixture, const struct prefetched *messages,
                        uint32_t count)
{
    pipeline_grant_early(fixture->pipeline, messages, count);
    fixture_step(fixture);
}

static void test_messages_are_granted_before_they_are_stored(void **state)
{
    struct pipeline_fixture fixture;
    struct prefetched two[2];
    (void)state;
    open_with_two(&fixture, LAST + 1, 4, two);
    grant_early(&fixture, two, 2);
    assert_int_equal(fixture.effects.grant.from, LAST + 1);
    assert_int_equal(fixture.effects.grant.upto, LAST + 2);
    assert_int_equal(fixture.effects.grant.open_count, 2);
    fixture_sends_nothing(&fixture);
    pipeline_published(fixture.pipeline, LAST + 2);
    fixture_apply(&fixture, PIPELINE_GRANT, 0);
    fixture_step(&fixture);
    assert_false(fixture.effects.read_feed);
    assert_int_equal(fixture.effects.grant.examined, 0);
    fixture_send(&fixture, LAST + 1);
    fixture_send(&fixture, LAST + 2);
    fixture_close(&fixture);
}

/* Messages without a free slot are read after they were stored. */
static void test_the_rest_is_read_later(void **state)
{
    struct pipeline_fixture fixture;
    struct prefetched two[2];
    (void)state;
    open_with_two(&fixture, LAST + 1, 1, two);
    grant_early(&fixture, two, 2);
    assert_int_equal(fixture.effects.grant.upto, LAST + 1);
    assert_int_equal(fixture.effects.grant.open_count, 1);
    assert_false(fixture.effects.read_feed);
    pipeline_published(fixture.pipeline, LAST + 2);
    fixture_apply(&fixture, PIPELINE_GRANT, 0);
    fixture_step(&fixture);
    assert_true(fixture.effects.read_feed);
    assert_int_equal(fixture.effects.feed_from, LAST + 2);
    fixture_close(&fixture);
}

/* The message was refused, and another one gets its position later. */
static void test_a_refused_message_is_not_sent(void **state)
{
    struct pipeline_fixture fixture;
    struct prefetched two[2];
    (void)state;
    open_with_two(&fixture, LAST + 1, 4, two);
    const struct prefetched other = fixture_message(&fixture, LAST + 1, 0);
    struct delivery_send send;
    grant_early(&fixture, two, 1);
    assert_int_equal(fixture.effects.grant.open_count, 1);
    fixture_apply(&fixture, PIPELINE_GRANT, ERR_STALE);
    fixture_step(&fixture);
    assert_false(fixture.effects.read_feed);
    fixture_sends_nothing(&fixture);
    pipeline_published(fixture.pipeline, LAST + 1);
    fixture_step(&fixture);
    assert_true(fixture.effects.read_feed);
    assert_int_equal(fixture.effects.feed_from, LAST + 1);
    fixture_feed(&fixture, &other, 1);
    fixture_apply(&fixture, PIPELINE_GRANT, 0);
    assert_true(pipeline_dispatch(fixture.pipeline, NOW_MS, &send));
    assert_ptr_equal(send.shared, other.shared);
    fixture_close(&fixture);
}

static void test_earlier_messages_go_first(void **state)
{
    struct pipeline_fixture fixture;
    struct prefetched two[2];
    (void)state;
    open_with_two(&fixture, LAST, 4, two);
    grant_early(&fixture, two, 1);
    assert_int_equal(fixture.effects.grant.examined, 0);
    assert_true(fixture.effects.read_feed);
    assert_int_equal(fixture.effects.feed_from, LAST);
    fixture_close(&fixture);
}

static void test_messages_are_taken_as_applied(void **state)
{
    struct early_grant early = {0};
    struct shared_message *messages[2];
    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        const struct message message = {.id = LAST + 1 + i};
        messages[i] = shared_message_new(message.id, &message);
        early_grant_add(&early, shared_message_ref(messages[i]));
    }
    struct shared_message *taken = early_grant_take(&early, LAST + 1, NOW_MS);
    assert_ptr_equal(taken, messages[0]);
    assert_int_equal(taken->message.received_ms, NOW_MS);
    shared_message_unref(taken);
    early_grant_end(&early); /* Drops the reference to the second one. */
    assert_int_equal(messages[1]->references, 1);
    assert_null(early_grant_take(&early, LAST + 2, NOW_MS));
    shared_message_unref(messages[0]);
    shared_message_unref(messages[1]);
}

/* ---- The scheduler ---- */

static bool port_is_ready(void *context)
{
    (void)context;
    return true;
}

static void port_propose(void *context, struct slice command, uint64_t token)
{
    struct command proposed;
    uint32_t *grants = context;
    (void)token;
    assert_int_equal(command_next(&command, &proposed), 0);
    *grants += proposed.type == COMMAND_GRANT;
}

static void port_read(void *context, const struct delivery_read *read)
{
    (void)context;
    delivery_read_close(read);
}

static uint64_t port_clock_us(void *context)
{
    (void)context;
    return 0;
}

static void port_wake(void *context, uint64_t at_ms)
{
    (void)context;
    (void)at_ms;
}

/* If another request's messages were proposed in between and these refused, the others would get
 * their ids, and with them their grants. */
static void test_grants_follow_their_messages_immediately(void **state)
{
    uint32_t grants = 0;
    const struct restrictions none = {0};
    const struct delivery_port port = {.context = &grants,
                                       .accepts = port_is_ready,
                                       .holds_lease = port_is_ready,
                                       .propose = port_propose,
                                       .read = port_read,
                                       .clock_us = port_clock_us,
                                       .wake = port_wake};
    const struct scheduler_options options = {.sends_max = 4, .restrictions = &none};
    const struct pipeline_view view = view_of_publisher(LAST + 1, LAST);
    const struct message message = {.id = LAST + 1, .topic_id = 1};
    (void)state;
    struct scheduler *scheduler = scheduler_new(&port, &options);
    scheduler_add_topic(scheduler, 1, slice_text("t"), LAST);
    scheduler_add_publisher(scheduler, &view);
    scheduler_run(scheduler, NOW_MS);
    scheduler_grant_early(scheduler, &message, 1, NOW_MS);
    assert_int_equal(grants, 1);
    scheduler_run(scheduler, NOW_MS);
    scheduler_published(scheduler, 1, LAST + 1, &message);
    scheduler_end_early_grant(scheduler);
    scheduler_run(scheduler, NOW_MS);
    assert_int_equal(grants, 1);
    scheduler_free(scheduler);
}

static void port_count_open(void *context, struct slice command, uint64_t)
{
    struct command proposed;
    struct command_grant grant;
    struct arena arena = {};
    assert_int_equal(command_next(&command, &proposed), 0);
    if (proposed.type == COMMAND_GRANT && command_grant_decode(proposed.body, &arena, &grant) == 0)
        *(uint32_t *)context += grant.open_count;
    arena_close(&arena);
}

/* The first message is refused, and the second gets its id. Their values lie at different places. */
static void test_a_filter_takes_no_value_from_a_refused_message(void **)
{
    uint32_t opened = 0;
    char payload[1000];
    const struct restrictions none = {};
    const struct delivery_port port = {.context = &opened,
                                       .accepts = port_is_ready,
                                       .holds_lease = port_is_ready,
                                       .propose = port_count_open,
                                       .read = port_read,
                                       .clock_us = port_clock_us,
                                       .wake = port_wake};
    const struct scheduler_options options = {.sends_max = 4, .restrictions = &none};
    struct pipeline_view view = view_of_publisher(LAST + 1, LAST);
    struct message message = {.id = LAST + 1, .topic_id = 1};
    view.publisher.options.filter = slice_text("{\"payload\":{\"/0\":1}}");
    struct scheduler *scheduler = scheduler_new(&port, &options);
    scheduler_add_topic(scheduler, 1, slice_text("t"), LAST);
    scheduler_add_publisher(scheduler, &view);
    scheduler_run(scheduler, NOW_MS);
    message.payload = slice_of(payload, (size_t)snprintf(payload, sizeof payload, "[]%500s", ""));
    scheduler_grant_early(scheduler, &message, 1, NOW_MS);
    scheduler_end_early_grant(scheduler);
    const struct command_result refused = {.code = ERR_STALE};
    scheduler_proposal_applied(scheduler, UINT64_C(1) << 32 | (uint64_t)PIPELINE_GRANT << 28,
                               &refused, NOW_MS);
    scheduler_run(scheduler, NOW_MS);
    assert_int_equal(opened, 0);
    message.payload = slice_of(payload, (size_t)snprintf(payload, sizeof payload, "[1]%500s", ""));
    scheduler_published(scheduler, 1, LAST + 1, &message);
    scheduler_run(scheduler, NOW_MS + 60 * 1000);
    assert_int_equal(opened, 1);
    scheduler_free(scheduler);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_are_granted_before_they_are_stored),
        cmocka_unit_test(test_the_rest_is_read_later),
        cmocka_unit_test(test_a_refused_message_is_not_sent),
        cmocka_unit_test(test_earlier_messages_go_first),
        cmocka_unit_test(test_messages_are_taken_as_applied),
        cmocka_unit_test(test_grants_follow_their_messages_immediately),
        cmocka_unit_test(test_a_filter_takes_no_value_from_a_refused_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
