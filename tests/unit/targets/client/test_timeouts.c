/* Time-outs that are due together. */
#include "src/targets/client/timeouts.h"

#include "base/clock.h"
#include "base/turn.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { COUNT = 20, COST_US = 1000 };

static struct timer timers[COUNT];
static uint32_t expired;

static void expire_slowly(struct timer *timer)
{
    uint64_t until_us = clock_us() + COST_US;
    assert_ptr_equal(timer, &timers[expired++]);
    while (clock_us() < until_us)
        ;
}

static void test_many_expire_in_order_over_several_turns(void **state)
{
    uv_loop_t loop;
    struct timeouts timeouts;
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    timeouts_init(&timeouts, &loop, expire_slowly);
    for (size_t i = 0; i < COUNT; i++)
        timeouts_set(&timeouts, &timers[i], 1);
    for (int is_active = 1; is_active != 0;) {
        uint32_t before = expired;
        is_active = uv_run(&loop, UV_RUN_NOWAIT);
        assert_true(expired - before <= TURN_SHARE_US / COST_US);
    }
    assert_int_equal(expired, COUNT);
    uv_close((uv_handle_t *)&timeouts.timer, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    timeouts_free(&timeouts);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_many_expire_in_order_over_several_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
