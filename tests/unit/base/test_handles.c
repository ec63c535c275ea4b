/* The sanitizers report an owner that is freed too early, twice or never. */
#include "base/handles.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include <cmocka.h>

struct owner {
    uv_timer_t timer;
    uv_async_t async;
    unsigned *calls;
};

static void on_async(uv_async_t *async)
{
    (void)async;
    fail_msg("a closed handle has called back");
}

static void on_timer(uv_timer_t *timer)
{
    struct owner *owner = timer->data;
    uv_async_send(&owner->async);
    handles_close(owner, &owner->timer, &owner->async, NULL);
    ++*owner->calls;
}

static void test_an_owner_can_close_itself_in_a_callback_and_gets_no_other(void **state)
{
    (void)state;
    unsigned calls = 0;
    uv_loop_t loop;
    struct owner *owner = memory_new_zeroed(1, sizeof *owner);
    assert_int_equal(uv_loop_init(&loop), 0);
    uv_timer_init(&loop, &owner->timer);
    uv_async_init(&loop, &owner->async, on_async);
    owner->timer.data = owner;
    owner->calls = &calls;
    uv_timer_start(&owner->timer, on_timer, 0, 1);

    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(calls, 1);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_owner_can_close_itself_in_a_callback_and_gets_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
