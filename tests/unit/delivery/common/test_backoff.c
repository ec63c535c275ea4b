/* The time between two attempts. */
#include "src/delivery/common/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_backoff_doubles_up_to_its_limit(void **state)
{
    (void)state;
    uint64_t random = 7;
    for (uint32_t attempts = 1; attempts < 200; attempts++) {
        uint64_t plain = attempts < 7 ? 30000ull << (attempts - 1) : 1000000;
        plain = plain > 1000000 ? 1000000 : plain;
        uint64_t wait = backoff_ms(30, 1000, attempts, random_next(&random));
        assert_in_range(wait, plain * 9 / 10, plain * 11 / 10);
    }
    assert_int_equal(backoff_ms(0, 0, 1, 5), 1);
    assert_true(backoff_ms(UINT32_MAX, UINT32_MAX, UINT32_MAX, 0) > 0);
}

static void test_jitter_spreads_retries(void **state)
{
    (void)state;
    uint64_t random = 99;
    uint64_t shortest = UINT64_MAX;
    uint64_t longest = 0;
    for (int i = 0; i < 1000; i++) {
        uint64_t wait = backoff_ms(10, 3600, 1, random_next(&random));
        shortest = wait < shortest ? wait : shortest;
        longest = wait > longest ? wait : longest;
    }
    assert_in_range(shortest, 9000, 9100);
    assert_in_range(longest, 10900, 11000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backoff_doubles_up_to_its_limit),
        cmocka_unit_test(test_jitter_spreads_retries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
