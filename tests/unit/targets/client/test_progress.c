/* A transfer is ended by silence, not by its size. */
#include "src/targets/client/progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BEGAN_MS = 5000, SILENCE_MS = 30 * 1000 };

/* Returns after how long it times out, if `bytes` arrive at this rate and no answer comes. */
static uint64_t lasts_ms(uint64_t bytes, uint64_t per_second, uint64_t stalls_at)
{
    struct progress progress;
    uint64_t now_ms = BEGAN_MS;
    uint64_t next_ms = progress_begin(&progress, SILENCE_MS, now_ms);
    while (next_ms != 0) {
        assert_true(next_ms > now_ms);
        now_ms = next_ms;
        uint64_t arrived = (now_ms - BEGAN_MS) * per_second / 1000;
        arrived = arrived < stalls_at ? arrived : stalls_at;
        next_ms = progress_look(&progress, arrived, arrived == bytes, now_ms);
    }
    return now_ms - BEGAN_MS;
}

static void test_a_small_request_gets_the_timeout_exactly(void **state)
{
    (void)state;
    assert_int_equal(lasts_ms(100, 1000000, 100), SILENCE_MS);
}

static void test_the_wait_for_the_answer_follows_the_upload(void **state)
{
    (void)state;
    assert_int_equal(lasts_ms(800000, 8000, 800000), 100 * 1000 + SILENCE_MS);
}

static void test_a_stall_ends_it(void **state)
{
    (void)state;
    assert_int_equal(lasts_ms(800000, 8000, 80000), 10 * 1000 + SILENCE_MS);
    assert_int_equal(lasts_ms(800000, 8000, 0), SILENCE_MS);
}

static void test_a_trickle_ends_at_the_limit(void **state)
{
    (void)state;
    assert_int_equal(lasts_ms(800000, 1, 800000), PROGRESS_MS_MAX + SILENCE_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_small_request_gets_the_timeout_exactly),
        cmocka_unit_test(test_the_wait_for_the_answer_follows_the_upload),
        cmocka_unit_test(test_a_stall_ends_it),
        cmocka_unit_test(test_a_trickle_ends_at_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
