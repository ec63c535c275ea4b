/* A result counts unless it was invalidated while it was in flight. */
#include "src/delivery/pipeline/pending.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_a_result_counts(void **state)
{
    struct pending pending = {0};
    (void)state;
    assert_false(pending_in_flight(&pending));
    pending_begin(&pending);
    assert_true(pending_in_flight(&pending));
    assert_true(pending_finish(&pending));
    assert_false(pending_in_flight(&pending));
}

/* A stale request is still in flight: no second one may begin. */
static void test_a_stale_result_does_not_count(void **state)
{
    struct pending pending = {0};
    (void)state;
    pending_begin(&pending);
    pending_invalidate(&pending);
    pending_invalidate(&pending);
    assert_true(pending_in_flight(&pending));
    assert_false(pending_finish(&pending));
    pending_begin(&pending);
    assert_true(pending_finish(&pending));
}

static void test_invalidating_nothing_has_no_effect(void **state)
{
    struct pending pending = {0};
    (void)state;
    pending_invalidate(&pending);
    assert_false(pending_in_flight(&pending));
    pending_begin(&pending);
    assert_true(pending_finish(&pending));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_result_counts),
        cmocka_unit_test(test_a_stale_result_does_not_count),
        cmocka_unit_test(test_invalidating_nothing_has_no_effect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
