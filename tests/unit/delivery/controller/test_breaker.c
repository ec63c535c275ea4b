/* The circuit breaker and the token bucket, event by event. */
#include "src/delivery/common/bucket.h"
#include "src/delivery/controller/breaker.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct publisher_options options = {.retry_seconds = 10, .retry_seconds_max = 60};

static struct breaker closed(void)
{
    struct breaker breaker;
    const struct circuit circuit = {.state = CIRCUIT_CLOSED};
    breaker_init(&breaker, &circuit);
    return breaker;
}

/* Returns whether the circuit has just opened. */
static bool fail_with(struct breaker *breaker, enum attempt_class class, bool probe,
                      uint64_t now_ms)
{
    struct attempt attempt = {.number = 1,
                              .class = class,
                              .status = class == ATTEMPT_HTTP_5XX ? 500 : 0,
                              .response = slice_text("words")};
    bool was_open = breaker_is_open(breaker);
    breaker_failed(breaker, &options, &attempt, probe, 500, now_ms);
    return !was_open && breaker_is_open(breaker);
}

static void test_five_failures_open_the_circuit(void **state)
{
    (void)state;
    struct breaker breaker = closed();
    for (uint64_t i = 0; i < 4; i++)
        assert_false(fail_with(&breaker, ATTEMPT_HTTP_5XX, false, 1));
    assert_int_equal(breaker_window(&breaker, 8, 1), 8);
    assert_true(fail_with(&breaker, ATTEMPT_HTTP_5XX, false, 1));
    assert_int_equal(breaker_window(&breaker, 8, 1), 0);
    assert_true(breaker_take_change(&breaker));
    assert_false(breaker_take_change(&breaker));
    assert_int_equal(breaker.circuit.error.status, 500);
    assert_true(slice_is(breaker.circuit.error.response, "words"));
    breaker_release(&breaker);
}

static void test_a_success_ends_the_row_of_failures(void **state)
{
    (void)state;
    struct breaker breaker = closed();
    for (int i = 0; i < 20; i++) {
        for (uint64_t k = 0; k < 4; k++)
            assert_false(fail_with(&breaker, ATTEMPT_CONNECT, false, 1));
        breaker_succeeded(&breaker, 8, 0, 1);
    }
    assert_false(breaker_take_change(&breaker));
    breaker_release(&breaker);
}

static struct breaker opened(uint64_t now_ms)
{
    struct breaker breaker = closed();
    for (int i = 0; i < 5; i++)
        fail_with(&breaker, ATTEMPT_CONNECT, false, now_ms);
    assert_true(breaker_is_open(&breaker));
    breaker_take_change(&breaker);
    return breaker;
}

static void test_probes_are_spaced(void **state)
{
    (void)state;
    uint64_t now_ms = 1000;
    struct breaker breaker = opened(now_ms);
    static const uint64_t waits_ms[] = {10000, 20000, 40000, 60000, 60000};
    for (int i = 0; i < 5; i++) {
        uint64_t next = breaker_wake_ms(&breaker, now_ms);
        assert_in_range(next - now_ms, waits_ms[i] * 9 / 10, waits_ms[i] * 11 / 10);
        assert_int_equal(breaker_window(&breaker, 8, next - 1), 0);
        assert_int_equal(breaker_window(&breaker, 8, next), 1);
        now_ms = next;
        assert_int_equal(breaker_wake_ms(&breaker, now_ms), 0);
        /* A request that was sent before it opened changes nothing. */
        fail_with(&breaker, ATTEMPT_HTTP_5XX, false, now_ms);
        assert_int_equal(breaker_window(&breaker, 8, now_ms), 1);
        assert_false(breaker_take_change(&breaker));
        assert_false(fail_with(&breaker, ATTEMPT_DNS, true, now_ms));
        assert_true(breaker_take_change(&breaker));
        assert_int_equal(breaker.circuit.error.class, ATTEMPT_DNS);
    }
    breaker_release(&breaker);
}

static void test_a_target_that_answers_is_probed_at_least_every_seconds_retry(void **state)
{
    struct breaker breaker = closed();
    uint64_t now_ms = 5000;
    (void)state;
    for (int i = 0; i < 5; i++)
        fail_with(&breaker, ATTEMPT_HTTP_5XX, false, now_ms);
    for (int i = 0; i < 100; i++) {
        uint64_t wait_ms = i < 4 ? 1000u << i : 10000;
        assert_in_range(breaker_wake_ms(&breaker, now_ms) - now_ms, wait_ms * 9 / 10, wait_ms);
        now_ms = breaker_wake_ms(&breaker, now_ms);
        fail_with(&breaker, ATTEMPT_HTTP_5XX, true, now_ms);
    }
    breaker_release(&breaker);
}

static void test_probes_that_may_cost_a_message_are_not_hurried(void **state)
{
    const struct attempt in_doubt = {.class = ATTEMPT_HTTP_5XX, .status = 502};
    struct publisher_options careful = options;
    struct breaker breaker = closed();
    (void)state;
    careful.guarantee = AT_MOST_ONCE;
    for (int i = 0; i < 5; i++)
        breaker_failed(&breaker, &careful, &in_doubt, false, 500, 1000);
    assert_in_range(breaker_wake_ms(&breaker, 1000), 10000, 12000);
    breaker_release(&breaker);
}

static void test_untried_messages_go_early_only_where_others_may_be_to_blame(void **state)
{
    static const struct {
        enum attempt_class class;
        uint16_t status;
        bool at_most_once;
        bool is_link;
        uint64_t gap_ms; /* 0: they wait for the planned probe. */
    } cases[] = {
        {ATTEMPT_HTTP_4XX, 404, false, false, 50},   {ATTEMPT_HTTP_5XX, 500, true, false, 50},
        {ATTEMPT_HTTP_5XX, 502, false, false, 1000}, {ATTEMPT_HTTP_5XX, 503, true, false, 1000},
        {ATTEMPT_TIMEOUT, 0, false, false, 1000},    {ATTEMPT_HTTP_5XX, 502, true, false, 0},
        {ATTEMPT_HTTP_5XX, 500, false, true, 0},     {ATTEMPT_TLS, 0, false, false, 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct attempt attempt = {.class = cases[i].class, .status = cases[i].status};
        struct publisher_options chosen = options;
        struct breaker breaker = closed();
        uint64_t now_ms = 0;
        chosen.guarantee = cases[i].at_most_once ? AT_MOST_ONCE : AT_LEAST_ONCE;
        chosen.type = cases[i].is_link ? PUBLISHER_LINK : PUBLISHER_HTTP;
        for (int k = 0; k < 20; k++)
            breaker_failed(&breaker, &chosen, &attempt, true, 500, now_ms += 100000);
        breaker_offer(&breaker, &chosen, true);
        if (cases[i].gap_ms != 0)
            assert_int_equal(breaker_wake_ms(&breaker, now_ms) - now_ms, cases[i].gap_ms);
        else
            assert_in_range(breaker_wake_ms(&breaker, now_ms) - now_ms, 54000, 66000);
        breaker_release(&breaker);
    }
}

static void test_the_window_grows_after_an_outage(void **state)
{
    (void)state;
    struct breaker breaker = opened(1000);
    breaker_succeeded(&breaker, 8, 0, 20000);
    assert_int_equal(breaker.circuit.state, CIRCUIT_RAMPING);
    uint32_t before = breaker_window(&breaker, 8, 20000);
    assert_int_equal(before, 2);
    while (breaker.circuit.state == CIRCUIT_RAMPING) {
        breaker_succeeded(&breaker, 8, 0, 20001);
        uint32_t window = breaker_window(&breaker, 8, 20001);
        assert_int_equal(window, before + 1);
        before = window;
    }
    assert_int_equal(breaker.circuit.state, CIRCUIT_CLOSED);
    assert_int_equal(breaker.circuit.error.number, 0);
    assert_true(breaker_take_change(&breaker));
    breaker_release(&breaker);
}

static void test_a_success_resets_the_backoff(void **state)
{
    (void)state;
    struct breaker breaker = opened(1000);
    fail_with(&breaker, ATTEMPT_CONNECT, true, 20000);
    breaker_succeeded(&breaker, 8, 0, 60000);
    for (int i = 0; i < 5; i++)
        fail_with(&breaker, ATTEMPT_CONNECT, false, 60000);
    assert_true(breaker_is_open(&breaker));
    assert_in_range(breaker.circuit.next_probe_ms, 60000 + 9000, 60000 + 11000);
    breaker_release(&breaker);
}

/* The line is back, and the application behind the gateway is still starting. */
static void test_the_first_connection_resets_the_backoff(void **state)
{
    (void)state;
    struct breaker breaker = opened(1000);
    for (int i = 0; i < 5; i++)
        fail_with(&breaker, ATTEMPT_CONNECT, true, 20000);
    fail_with(&breaker, ATTEMPT_HTTP_5XX, true, 100000);
    assert_in_range(breaker.circuit.next_probe_ms, 100000 + 900, 100000 + 1100);
    breaker_release(&breaker);
}

static void test_another_leader_continues_the_backoff(void **state)
{
    (void)state;
    struct breaker old = opened(1000);
    fail_with(&old, ATTEMPT_CONNECT, true, 20000);
    struct breaker breaker;
    breaker_init(&breaker, &old.circuit);
    assert_int_equal(breaker.circuit.next_probe_ms, old.circuit.next_probe_ms);
    assert_true(slice_is(breaker.circuit.error.response, "words"));
    assert_ptr_equal(breaker.circuit.error.response.data, breaker.text);
    assert_false(breaker_take_change(&breaker));
    breaker_close(&breaker, 30000);
    assert_int_equal(breaker_window(&breaker, 8, 30000), 8);
    assert_true(breaker_take_change(&breaker));
    breaker_release(&old);
    breaker_release(&breaker);
}

static void test_retry_after_delays_the_probe(void **state)
{
    (void)state;
    struct breaker breaker = opened(1000);
    breaker_held(&breaker, 500000);
    assert_int_equal(breaker_wake_ms(&breaker, 2000), 500000);
    breaker_held(&breaker, 400000);
    assert_int_equal(breaker_wake_ms(&breaker, 2000), 500000);
    breaker_release(&breaker);
}

/* ---- The bucket ---- */

static uint32_t taken_in(struct bucket *bucket, uint64_t from_ms, uint64_t upto_ms)
{
    uint32_t taken = 0;
    for (uint64_t now_ms = from_ms; now_ms < upto_ms; now_ms++)
        while (bucket_take(bucket, now_ms))
            taken++;
    return taken;
}

static void test_the_rate_is_kept(void **state)
{
    static const uint32_t rates[] = {1, 3, 7, 20, 100, 999, 15000};
    (void)state;
    for (size_t i = 0; i < sizeof rates / sizeof *rates; i++) {
        struct bucket bucket = {0};
        bucket_limit(&bucket, rates[i] * 60, 1000);
        uint32_t first = taken_in(&bucket, 1000, 2000);
        assert_in_range(first, rates[i] - rates[i] / 1000, rates[i] + rates[i] / 20);
        assert_in_range(taken_in(&bucket, 2000, 12000), rates[i] * 10 - 1, rates[i] * 10 + 1);
        /* After a pause it has no more tokens than it can hold. */
        assert_in_range(taken_in(&bucket, 1000000, 1001000), rates[i],
                        rates[i] + rates[i] / 20 + 1);
    }
}

static void test_the_time_of_the_next_token(void **state)
{
    struct bucket bucket = {0};
    (void)state;
    assert_int_equal(bucket_level(&bucket, 5), UINT32_MAX);
    assert_int_equal(bucket_next_ms(&bucket, 5), 5);
    bucket_limit(&bucket, 3 * 60, 1000);
    for (int i = 0; i < 20; i++) {
        uint64_t next = bucket_next_ms(&bucket, 1000);
        assert_true(next == 1000 || !bucket_take(&bucket, next - 1));
        assert_true(bucket_take(&bucket, next));
        bucket.at_ms = 1000;
        bucket.filled = 0;
    }
    bucket_limit(&bucket, 0, 2000);
    assert_true(bucket_take(&bucket, 2000));
}

/* Requests do not wait until the clock has caught up, which may take hours. */
static void test_a_clock_that_was_set_back_adds_no_tokens(void **state)
{
    struct bucket bucket = {0};
    (void)state;
    bucket_limit(&bucket, 10 * 60, 100000);
    assert_true(bucket_take(&bucket, 100000));
    assert_false(bucket_take(&bucket, 50000));
    assert_int_equal(bucket_next_ms(&bucket, 50000), 50100);
    assert_false(bucket_take(&bucket, 50099));
    assert_true(bucket_take(&bucket, 50100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_five_failures_open_the_circuit),
        cmocka_unit_test(test_a_success_ends_the_row_of_failures),
        cmocka_unit_test(test_probes_are_spaced),
        cmocka_unit_test(test_a_target_that_answers_is_probed_at_least_every_seconds_retry),
        cmocka_unit_test(test_probes_that_may_cost_a_message_are_not_hurried),
        cmocka_unit_test(test_untried_messages_go_early_only_where_others_may_be_to_blame),
        cmocka_unit_test(test_the_window_grows_after_an_outage),
        cmocka_unit_test(test_a_success_resets_the_backoff),
        cmocka_unit_test(test_the_first_connection_resets_the_backoff),
        cmocka_unit_test(test_another_leader_continues_the_backoff),
        cmocka_unit_test(test_retry_after_delays_the_probe),
        cmocka_unit_test(test_the_rate_is_kept),
        cmocka_unit_test(test_the_time_of_the_next_token),
        cmocka_unit_test(test_a_clock_that_was_set_back_adds_no_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
