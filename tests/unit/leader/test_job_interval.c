/* Retention under steady traffic: the amount that a round leaves for the next one must not grow. */
#include "src/leader/job_interval.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SCAN_MS = 10, STEP_MS = 50, A_STEP = 2000, IDLE_MS = 5000, ROUNDS = 50 };

/* Runs one round, with `due` messages at its start and more coming meanwhile. Returns its time,
 * including the rest. */
static uint64_t round_of(uint64_t due, uint64_t per_second)
{
    struct job_interval interval = {0};
    uint64_t now_ms = 0;
    uint64_t done = 0;
    for (;;) {
        bool found = done < due + now_ms * per_second / 1000;
        job_interval_add_scan(&interval, SCAN_MS * 1000, found);
        now_ms += SCAN_MS;
        if (!found)
            return now_ms + job_interval_ms(&interval, IDLE_MS);
        now_ms += STEP_MS;
        done += A_STEP;
    }
}

static void test_more_work_does_not_lengthen_the_rest(void **state)
{
    enum { PER_SECOND = 5000 };
    uint64_t due = 0;
    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        uint64_t took_ms = round_of(due, PER_SECOND);
        assert_in_range(took_ms, IDLE_MS, 2 * IDLE_MS);
        due = took_ms * PER_SECOND / 1000;
    }
}

/* A topic may keep millions of dead letters, which each round scans. */
static void test_idle_scans_take_one_percent(void **state)
{
    struct job_interval interval = {0};
    (void)state;
    for (int i = 0; i < 1000; i++)
        job_interval_add_scan(&interval, SCAN_MS * 1000, i == 500);
    assert_int_equal(job_interval_ms(&interval, IDLE_MS), 999 * SCAN_MS * 100);
}

/* 100,000 topics are scanned 64 at a time, each time in less than a millisecond. */
static void test_many_short_scans_count(void **state)
{
    struct job_interval interval = {0};
    (void)state;
    for (int i = 0; i < 100000 / 64; i++)
        job_interval_add_scan(&interval, 200, false);
    assert_in_range(job_interval_ms(&interval, IDLE_MS), 60000, 180000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_more_work_does_not_lengthen_the_rest),
        cmocka_unit_test(test_idle_scans_take_one_percent),
        cmocka_unit_test(test_many_short_scans_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
