/* A wall clock that is wrong for a moment does not get into the log. */
#include "src/replication/log_clock.h"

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
    assert_int_equal(log_clock_time(&clock, wrong, 2000), wall + 1001);
    assert_true(clock.ahead);
    assert_int_equal(log_clock_time(&clock, wrong + 60000, 62000), wall + 61001);
    log_clock_watch(&clock, wall + 62000, 63000);
    assert_int_equal(log_clock_time(&clock, wall + 62000, 63000), wall + 62000);
    assert_false(clock.ahead);
}

/* The proposer looks at the clock once a second. */
static uint64_t time_after_look(struct log_clock *clock, uint64_t wall_ms, uint64_t now_ms)
{
    log_clock_watch(clock, wall_ms, now_ms);
    return log_clock_time(clock, wall_ms, now_ms);
}

/* Returns for how long a clock that has jumped by two days is not believed, up to an hour. */
static uint64_t held_ms(enum clock_verdict verdict, bool first)
{
    struct log_clock clock = {.verdict = verdict, .first = first};
    uint64_t late = wall + 2 * DAY_MS;
    uint64_t now = 0;
    log_clock_note(&clock, wall, 0);
    while (now < DAY_MS / 24 && time_after_look(&clock, late + now, now) == wall + now + 1)
        now += 1000;
    assert_true(clock.ahead || log_clock_time(&clock, late + now + 1, now + 1) == late + now + 1);
    return now;
}

/* It was right after all: a virtual machine's monotonic clock can stand still. */
static void test_a_clock_that_stands_by_it(void **state)
{
    (void)state;
    assert_int_equal(held_ms(CLOCK_UNKNOWN, false), LOG_CLOCK_STANDS_MS);
}

static void test_the_voters_decide(void **state)
{
    (void)state;
    assert_int_equal(held_ms(CLOCK_AGREED, false), LOG_CLOCK_AGREED_MS);
    assert_int_equal(held_ms(CLOCK_DISPUTED, false), DAY_MS / 24);
    assert_int_equal(held_ms(CLOCK_DISPUTED, true), DAY_MS / 24);
}

static void test_a_command_from_before_the_jump_ends_no_hold(void **state)
{
    struct log_clock clock = {0};
    (void)state;
    log_clock_note(&clock, wall, 0);
    (void)log_clock_time(&clock, wall + DAY_MS, 0);
    (void)log_clock_time(&clock, wall, 0);
    assert_true(clock.ahead);
}

/* A clock that goes on jumping never stands by anything. */
static void test_a_clock_that_jumps_again(void **state)
{
    struct log_clock clock = {0};
    (void)state;
    log_clock_note(&clock, wall, 0);
    for (uint64_t now = 0; now < 3 * LOG_CLOCK_STANDS_MS; now += 60000)
        assert_int_equal(time_after_look(&clock, wall + DAY_MS + 10 * now, now), wall + now + 1);
}

static void test_the_first_time_of_a_leadership(void **state)
{
    struct log_clock clock = {.first = true};
    (void)state;
    log_clock_note(&clock, wall, 0);
    assert_int_equal(log_clock_time(&clock, wall + 3650 * DAY_MS, 0), wall + 1);
    assert_int_equal(time_after_look(&clock, wall + 20 * DAY_MS, 0), wall + 20 * DAY_MS);
    assert_int_equal(log_clock_time(&clock, wall + 21 * DAY_MS, 0), wall + 20 * DAY_MS + 1);
}

static void test_a_first_step_waits_for_the_other_voters(void **state)
{
    struct log_clock clock = {.first = true, .verdict = CLOCK_UNHEARD};
    uint64_t later = wall + 20 * DAY_MS;
    (void)state;
    log_clock_note(&clock, wall, 1000);
    assert_int_equal(time_after_look(&clock, later, 1000), wall + 1);
    clock.verdict = CLOCK_AGREED;
    assert_int_equal(time_after_look(&clock, later + 1000, 2000), later + 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_first_step_waits_for_the_other_voters),
        cmocka_unit_test(test_usual_times_are_used),
        cmocka_unit_test(test_a_moment_ten_years_ahead),
        cmocka_unit_test(test_a_clock_that_stands_by_it),
        cmocka_unit_test(test_the_voters_decide),
        cmocka_unit_test(test_a_command_from_before_the_jump_ends_no_hold),
        cmocka_unit_test(test_a_clock_that_jumps_again),
        cmocka_unit_test(test_the_first_time_of_a_leadership),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
