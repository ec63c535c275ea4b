/* How long connections are kept for different Keep-Alive headers. */
#include "src/targets/client/keep_alive.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect(const char *value, uint32_t ms)
{
    uint32_t got = keep_alive_ms(slice_text(value));
    if (got != ms)
        fail_msg("\"%s\": %u ms, expected %u", value, got, ms);
}

static void test_shorter_than_announced(void **state)
{
    (void)state;
    expect("timeout=5", 3500);
    expect(" timeout=5, max=100\r\n", 3500);
    expect("max=100,Timeout = 20", 18500);
    expect("timeout=3", 1500);
    expect("timeout=2", 1000);
    expect("timeout=1", 500);
    expect("timeout=0", 0);
}

static void test_upper_limit(void **state)
{
    (void)state;
    expect("timeout=75", KEEP_ALIVE_MS_MAX);
    expect("timeout=99999999999999999999999999", KEEP_ALIVE_MS_MAX);
}

static void test_default(void **state)
{
    static const char *const values[] = {
        "", "max=5", "timeout", "timeout=", "timeout=-1", "timeout=x", "=5", ",,=,"};
    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        expect(values[i], KEEP_ALIVE_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shorter_than_announced),
        cmocka_unit_test(test_upper_limit),
        cmocka_unit_test(test_default),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
