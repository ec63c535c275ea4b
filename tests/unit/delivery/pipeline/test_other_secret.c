/* A dead status for a guessed secret: the webhook goes again with the other one, in the same attempt. */
#include "tests/unit/delivery/pipeline_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { DEAD_STATUS = 422, DEAD_GATEWAY_STATUS = 502 };

/* Sends the webhook and answers it. Returns whether that has ended the attempt. */
static bool answer(struct pipeline_fixture *fixture, enum inbox_secret rejected,
                   enum attempt_class class, uint16_t status)
{
    struct delivery_send send;
    assert_true(pipeline_dispatch(fixture->pipeline, NOW_MS, &send));
    assert_int_equal(send.attempt, 1);
    assert_int_equal(send.rejected_secret, rejected);
    assert_false(send.doubt);
    const struct target_result result = {
        .token = send.token,
        .attempt = &(struct attempt){.class = class, .status = status},
        .fault = status == DEAD_STATUS || status == DEAD_GATEWAY_STATUS ? FAULT_OF_MESSAGE
                                                                        : FAULT_UNKNOWN,
        .secret_is_guess = true,
        .secret = rejected == INBOX_SECRET_OLD ? INBOX_SECRET_NEW : INBOX_SECRET_OLD};
    return pipeline_report(fixture->pipeline, &result, NOW_MS);
}

static void open_and_grant(struct pipeline_fixture *fixture, enum guarantee guarantee)
{
    struct pipeline_view view = view_of_publisher(1, 1);
    view.publisher.options.guarantee = guarantee;
    fixture_open(fixture, &view);
    fixture_step(fixture);
    const struct prefetched message = fixture_message(fixture, 1, 0);
    fixture_feed(fixture, &message, 1);
    fixture_apply(fixture, PIPELINE_GRANT, 0);
}

static void open_and_reject(struct pipeline_fixture *fixture, enum guarantee guarantee)
{
    open_and_grant(fixture, guarantee);
    assert_false(answer(fixture, INBOX_SECRET_ANY, ATTEMPT_HTTP_4XX, DEAD_STATUS));
}

static void expect_outcome(struct pipeline_fixture *fixture, enum delivery_state state,
                           uint16_t status)
{
    fixture_step(fixture);
    assert_int_equal(fixture->effects.outcome_count, 1);
    assert_int_equal(fixture->effects.outcomes[0].state, state);
    assert_int_equal(fixture->effects.outcomes[0].attempt.status, status);
}

static void test_a_dead_status_stands_only_if_the_other_secret_is_rejected_too(void **state)
{
    static const struct {
        enum attempt_class class;
        uint16_t status;
        enum delivery_state at_least_once, at_most_once;
    } cases[] = {
        {ATTEMPT_OK, 200, DELIVERY_DELIVERED, DELIVERY_DELIVERED},
        {ATTEMPT_HTTP_4XX, DEAD_STATUS, DELIVERY_DEAD, DELIVERY_DEAD},
        {ATTEMPT_HTTP_4XX, 401, DELIVERY_DEAD, DELIVERY_DEAD},
        {ATTEMPT_HTTP_5XX, 500, DELIVERY_RETRYING, DELIVERY_RETRYING},
        {ATTEMPT_HTTP_4XX, 429, DELIVERY_RETRYING, DELIVERY_RETRYING},
        {ATTEMPT_HTTP_5XX, 503, DELIVERY_RETRYING, DELIVERY_RETRYING},
        {ATTEMPT_CONNECT, 0, DELIVERY_RETRYING, DELIVERY_RETRYING},
        {ATTEMPT_HTTP_5XX, 504, DELIVERY_RETRYING, DELIVERY_AMBIGUOUS},
        {ATTEMPT_TIMEOUT, 0, DELIVERY_RETRYING, DELIVERY_AMBIGUOUS},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (enum guarantee g = AT_LEAST_ONCE; g <= AT_MOST_ONCE; g++) {
            struct pipeline_fixture fixture;
            enum delivery_state wanted =
                g == AT_LEAST_ONCE ? cases[i].at_least_once : cases[i].at_most_once;
            open_and_reject(&fixture, g);
            assert_true(answer(&fixture, INBOX_SECRET_OLD, cases[i].class, cases[i].status));
            expect_outcome(&fixture, wanted,
                           wanted == DELIVERY_DEAD ? DEAD_STATUS : cases[i].status);
            fixture_close(&fixture);
        }
    }
}

static void test_a_request_that_may_have_arrived_gets_no_second_secret(void **state)
{
    (void)state;
    for (enum guarantee g = AT_LEAST_ONCE; g <= AT_MOST_ONCE; g++) {
        struct pipeline_fixture fixture;
        struct delivery_send send;
        open_and_grant(&fixture, g);
        assert_true(answer(&fixture, INBOX_SECRET_ANY, ATTEMPT_HTTP_5XX, DEAD_GATEWAY_STATUS));
        assert_false(pipeline_dispatch(fixture.pipeline, NOW_MS, &send));
        fixture_close(&fixture);
    }
}

static void test_a_pause_between_the_requests_leads_to_a_retry(void **state)
{
    struct pipeline_fixture fixture;
    (void)state;
    open_and_reject(&fixture, AT_LEAST_ONCE);
    pipeline_pause(fixture.pipeline, true);
    expect_outcome(&fixture, DELIVERY_RETRYING, DEAD_STATUS);
    fixture_close(&fixture);
}

static void test_the_dead_status_of_a_replaced_target_does_not_count(void **state)
{
    struct pipeline_fixture fixture;
    (void)state;
    open_and_reject(&fixture, AT_LEAST_ONCE);
    struct publisher_options options = *pipeline_options(fixture.pipeline);
    options.target = slice_text("http://b/");
    pipeline_update(fixture.pipeline, &options, NOW_MS);
    assert_true(answer(&fixture, INBOX_SECRET_ANY, ATTEMPT_HTTP_5XX, 500));
    expect_outcome(&fixture, DELIVERY_RETRYING, 500);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_dead_status_stands_only_if_the_other_secret_is_rejected_too),
        cmocka_unit_test(test_a_request_that_may_have_arrived_gets_no_second_secret),
        cmocka_unit_test(test_a_pause_between_the_requests_leads_to_a_retry),
        cmocka_unit_test(test_the_dead_status_of_a_replaced_target_does_not_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
