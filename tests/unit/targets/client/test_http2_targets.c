/* The cache of targets that refuse HTTP/1.1. */
#include "src/targets/client/http2_targets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_remembered_for_an_hour(void **state)
{
    static struct http2_targets targets;
    const uint64_t hour_ms = 60 * 60 * 1000;
    (void)state;
    assert_false(http2_targets_has(&targets, "https://a.example/", 5));
    http2_targets_add(&targets, "https://a.example/", 5);
    assert_true(http2_targets_has(&targets, "https://a.example/", 5));
    assert_false(http2_targets_has(&targets, "https://b.example/", 5));
    assert_true(http2_targets_has(&targets, "https://a.example/", hour_ms));
    assert_false(http2_targets_has(&targets, "https://a.example/", hour_ms + 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_remembered_for_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
