/* Timers expire in the order of their times. */
#include "base/timer_heap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TIMERS = 500, TIMES = 1000, MOVES = 3000 };

static void test_timers_expire_in_order(void **state)
{
    (void)state;
    struct timer_heap heap = {0};
    struct timer timers[TIMERS] = {{0}};
    srand(3);
    for (int i = 0; i < MOVES; i++) /* A time of 0 removes the timer. */
        timer_heap_set(&heap, &timers[rand() % TIMERS], (uint64_t)(rand() % TIMES));
    uint32_t set = 0;
    for (int i = 0; i < TIMERS; i++)
        set += timer_is_set(&timers[i]);
    assert_int_equal(heap.count, set);
    uint64_t last_ms = 0;
    uint64_t last_order = 0;
    struct timer *timer;
    while ((timer = timer_heap_take(&heap, TIMES)) != NULL) {
        assert_true(timer->at_ms > last_ms ||
                    (timer->at_ms == last_ms && timer->order > last_order));
        assert_false(timer_is_set(timer));
        last_ms = timer->at_ms;
        last_order = timer->order;
        set--;
    }
    assert_int_equal(set, 0);
    assert_int_equal(timer_heap_first_ms(&heap), 0);
    timer_heap_close(&heap);
}

static void test_a_timer_does_not_expire_early(void **state)
{
    (void)state;
    struct timer_heap heap = {0};
    struct timer timer = {0};
    timer_heap_set(&heap, &timer, 100);
    assert_null(timer_heap_take(&heap, 99));
    assert_ptr_equal(timer_heap_take(&heap, 100), &timer);
    timer_heap_close(&heap);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_timers_expire_in_order),
        cmocka_unit_test(test_a_timer_does_not_expire_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
