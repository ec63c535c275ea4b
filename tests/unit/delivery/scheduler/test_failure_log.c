/* Each change of a target's state is logged once, within a limit. */
#include "src/delivery/scheduler/failure_log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct attempt ok = {.class = ATTEMPT_OK, .status = 200};
static const struct attempt created = {.class = ATTEMPT_OK, .status = 201};
static const struct attempt refused = {.class = ATTEMPT_CONNECT};
static const struct attempt broken = {.class = ATTEMPT_HTTP_5XX, .status = 500};
static const struct attempt busy = {.class = ATTEMPT_HTTP_5XX, .status = 503};

static void test_an_outage_is_two_lines(void **state)
{
    (void)state;
    struct failure_log log = {0};
    assert_int_equal(failure_log_note(&log, &ok, 1), FAILURE_NOT_LOGGED);
    assert_int_equal(failure_log_note(&log, &refused, 2), FAILURE_BEGAN);
    for (uint64_t hour = 1; hour < 200; hour++)
        assert_int_equal(failure_log_note(&log, &refused, hour * 3600000), FAILURE_NOT_LOGGED);
    uint64_t end_ms = 200 * 3600000ull;
    assert_int_equal(failure_log_note(&log, &ok, end_ms), FAILURE_ENDED);
    assert_int_equal(failure_log_note(&log, &created, end_ms + 1), FAILURE_NOT_LOGGED);
}

static void test_another_cause_is_logged(void **state)
{
    (void)state;
    struct failure_log log = {0};
    assert_int_equal(failure_log_note(&log, &refused, 1), FAILURE_BEGAN);
    assert_int_equal(failure_log_note(&log, &broken, 2), FAILURE_BEGAN);
    assert_int_equal(failure_log_note(&log, &broken, 3), FAILURE_NOT_LOGGED);
    assert_int_equal(failure_log_note(&log, &busy, 4), FAILURE_BEGAN);
}

/* Every second attempt fails, ten a second for an hour. The state at the end is logged at the
 * latest a minute later. */
static void test_a_flapping_target_gets_few_lines(void **state)
{
    (void)state;
    struct failure_log log = {0};
    uint64_t now_ms = 1000000;
    unsigned lines = 0;
    for (int i = 0; i < 36000; i++, now_ms += 100)
        lines += failure_log_note(&log, i % 2 == 0 ? &busy : &ok, now_ms) != FAILURE_NOT_LOGGED;
    assert_in_range(lines, 120, 60 * FAILURE_LOG_LINES_MAX);
    now_ms += FAILURE_LOG_WINDOW_MS;
    assert_int_equal(failure_log_note(&log, &refused, now_ms), FAILURE_BEGAN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_outage_is_two_lines),
        cmocka_unit_test(test_another_cause_is_logged),
        cmocka_unit_test(test_a_flapping_target_gets_few_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
