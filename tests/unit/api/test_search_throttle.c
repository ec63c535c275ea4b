/* A page of a search is not throttled while nothing is published. Else it sleeps most of the time
 * after its first milliseconds. It always ends in time. */
#include "src/api/search_throttle.h"

#include "base/bounds.h"
#include "base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { BEGIN_US = 1000000, QUESTION_US = 50, PAGE_US = BOUND_SEARCH_MS * 1000 };

struct page {
    uint64_t work_us;
    uint64_t first_rest_us; /* Since the beginning. */
    uint64_t end_us;
};

/* Runs a search to its end. It calls the throttle after every QUESTION_US of work. */
static struct page search(bool busy)
{
    struct search_throttle throttle;
    struct page page = {0};
    uint64_t now_us = BEGIN_US;
    search_throttle_begin(&throttle, now_us, busy);
    while (now_us < throttle.deadline_us) {
        now_us += QUESTION_US;
        page.work_us += QUESTION_US;
        uint64_t rest_us = search_throttle_rest(&throttle, now_us);
        if (rest_us > 0 && page.first_rest_us == 0)
            page.first_rest_us = now_us - BEGIN_US;
        now_us += rest_us;
    }
    page.end_us = now_us - BEGIN_US;
    return page;
}

static void test_idle_node_does_not_throttle(void **state)
{
    struct page page = search(false);
    (void)state;
    assert_int_equal(page.first_rest_us, 0);
    assert_int_equal(page.work_us, PAGE_US);
    assert_int_equal(page.end_us, PAGE_US);
}

/* Under load a quick search is not delayed, and a long one leaves at least nine tenths of its time
 * to others. */
static void test_busy_node_throttles(void **state)
{
    struct page page = search(true);
    (void)state;
    assert_in_range(page.first_rest_us, 1000, PAGE_US / 10);
    assert_in_range(page.work_us, page.first_rest_us, PAGE_US / 10);
}

static void test_rest_ends_with_the_page(void **state)
{
    struct search_throttle throttle;
    (void)state;
    assert_int_equal(search(true).end_us, PAGE_US);
    search_throttle_begin(&throttle, BEGIN_US, true);
    assert_int_equal(search_throttle_rest(&throttle, throttle.deadline_us - 1), 1);
    search_throttle_begin(&throttle, BEGIN_US, true);
    assert_int_equal(search_throttle_rest(&throttle, throttle.deadline_us), 0);
}

/* search_throttle_spent() really sleeps. */
static void test_spent_sleeps(void **state)
{
    struct search_throttle throttle;
    struct search_throttle copy;
    (void)state;
    search_throttle_begin(&throttle, clock_us(), true);
    throttle.deadline_us += UINT64_C(3600000000);
    throttle.rest_us = 0;
    copy = throttle;
    uint64_t began_us = clock_us();
    assert_false(search_throttle_spent(&throttle));
    assert_true(clock_us() - began_us >= search_throttle_rest(&copy, began_us));
    throttle.deadline_us = clock_us();
    assert_true(search_throttle_spent(&throttle));
}

/* ---- Load ---- */

static void test_load_is_recent(void **state)
{
    struct search_load load = {0};
    uint64_t ms = 5000;
    (void)state;
    assert_false(search_load_update(&load, ms, 900000));         /* First call. */
    assert_false(search_load_update(&load, ms += 1000, 900003)); /* A trickle. */
    assert_true(search_load_update(&load, ms += 1000, 901003));
    assert_true(search_load_update(&load, ms += 1000, 902003));
    assert_false(search_load_update(&load, ms += 1000, 902003));
}

/* Two searches in quick succession use the copy measurement. */
static void test_load_is_kept_for_a_while(void **state)
{
    struct search_load load = {0};
    uint64_t ms = 5000;
    (void)state;
    search_load_update(&load, ms, 100);
    assert_true(search_load_update(&load, ms += 1000, 1100));
    assert_true(search_load_update(&load, ms += 1, 1100));
    assert_true(search_load_update(&load, ms += 1, 1100));
    assert_false(search_load_update(&load, ms += 1000, 1100));
    assert_false(search_load_update(&load, ms += 1, 1500));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_idle_node_does_not_throttle),
        cmocka_unit_test(test_busy_node_throttles),
        cmocka_unit_test(test_rest_ends_with_the_page),
        cmocka_unit_test(test_spent_sleeps),
        cmocka_unit_test(test_load_is_recent),
        cmocka_unit_test(test_load_is_kept_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
