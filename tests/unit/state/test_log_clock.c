/* A wall clock that is wrong for a moment does not get into the log. */
#include "src/state/log_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define DAY_MS (UINT64_C(24) * 3600 * 1000)
static const uint64_t wall = 20000 * DAY_MS;

static void test_usual_times_are_used(void **state)
{
    struct log_clock clock = {0};
    (void)state;
    /* Nothing is known of the log's clock: any time will do. */
    assert_int_equal(log_clock_time(&clock, wall, 5), wall);
    log_clock_note(&clock, wall, 5);
    assert_int_equal(log_clock_time(&clock, wall + 100, 105), wall + 100);
    assert_int_equal(log_clock_time(&clock, wall - DAY_MS, 105), wall - DAY_MS);
    /* A machine that was suspended: time has passed. */
    assert_int_equal(log_clock_time(&clock, wall + DAY_MS, 5 + DAY_MS), wall + DAY_MS);
}

static void test_a_moment_ten_years_ahead(void **state)
{
    struct log_clock clock = {0};
    uint64_t wrong = wall + 3650 * DAY_MS;
    (void)state;
    log_clock_note(&clock, wall, 1000);
    assert_int_equal(log_clock_time(&clock, wrong, 2000), wall + 1000);
    assert_true(clock.ahead);
    assert_int_equal(log_clock_time(&clock, wrong + 60000, 62000), wall + 61000);
    assert_int_equal(log_clock_time(&clock, wall + 62000, 63000), wall + 62000);
    assert_false(clock.ahead);
}

/* It was right after all: a virtual machine's monotonic clock can stand still. */
static void test_a_clock_that_stands_by_it(void **state)
{
    struct log_clock clock = {0};
    uint64_t late = wall + 2 * DAY_MS;
    (void)state;
    log_clock_note(&clock, wall, 0);
    for (uint64_t now = 0; now < LOG_CLOCK_STANDS_MS; now += 1000)
        assert_int_equal(log_clock_time(&clock, late + now, now), wall + now);
    uint64_t now = LOG_CLOCK_STANDS_MS;
    assert_int_equal(log_clock_time(&clock, late + now, now), late + now);
    assert_int_equal(log_clock_time(&clock, late + now + 1, now + 1), late + now + 1);
    assert_false(clock.ahead);
}

/* A clock that goes on jumping never stands by anything. */
static void test_a_clock_that_jumps_again(void **state)
{
    struct log_clock clock = {0};
    (void)state;
    log_clock_note(&clock, wall, 0);
    for (uint64_t now = 0; now < 3 * LOG_CLOCK_STANDS_MS; now += 60000)
        assert_int_equal(log_clock_time(&clock, wall + DAY_MS + 10 * now, now), wall + now);
}

static void test_the_first_time_of_a_leadership(void **state)
{
    struct log_clock clock = {.first = true};
    (void)state;
    log_clock_note(&clock, wall, 0);
    assert_int_equal(log_clock_time(&clock, wall + 3650 * DAY_MS, 0), wall);
    assert_int_equal(log_clock_time(&clock, wall + 20 * DAY_MS, 0), wall + 20 * DAY_MS);
    assert_int_equal(log_clock_time(&clock, wall + 21 * DAY_MS, 0), wall + 20 * DAY_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_usual_times_are_used),
        cmocka_unit_test(test_a_moment_ten_years_ahead),
        cmocka_unit_test(test_a_clock_that_stands_by_it),
        cmocka_unit_test(test_a_clock_that_jumps_again),
        cmocka_unit_test(test_the_first_time_of_a_leadership),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
