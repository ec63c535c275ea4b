/* No call of wakeup_send() is lost, and none reaches a closed descriptor. */
#include "base/wakeup.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cmocka.h>

enum { ROUNDS = 400 };

struct fixture {
    uv_loop_t loop;
    struct wakeup wakeup;
    atomic_uint sent;
    atomic_uint seen;
    unsigned calls;
};

static void on_woken(void *context)
{
    struct fixture *fixture = context;
    fixture->calls++;
    fixture->seen = fixture->sent;
}

static int open_fixture(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){0};
    uv_loop_init(&fixture.loop);
    *state = &fixture;
    return wakeup_open(&fixture.loop, &fixture.wakeup, on_woken, &fixture);
}

static void close_loop(struct fixture *fixture)
{
    uv_run(&fixture->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
}

static void test_calls_before_a_turn_wake_once(void **state)
{
    struct fixture *fixture = *state;
    wakeup_send(&fixture->wakeup);
    wakeup_send(&fixture->wakeup);
    uv_run(&fixture->loop, UV_RUN_NOWAIT);
    uv_run(&fixture->loop, UV_RUN_NOWAIT);
    assert_int_equal(fixture->calls, 1);
    wakeup_close(&fixture->wakeup, NULL);
    close_loop(fixture);
}

/* Sends twice, and then waits for the loop: a lost call would stop both. */
static void *send_rounds(void *context)
{
    struct fixture *fixture = context;
    while (fixture->sent < ROUNDS) {
        for (int i = 0; i < 2; i++) {
            fixture->sent++;
            wakeup_send(&fixture->wakeup);
        }
        while (fixture->seen != fixture->sent)
            sched_yield();
    }
    return NULL;
}

static void test_last_call_of_a_thread_always_arrives(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, send_rounds, fixture), 0);
    while (fixture->seen < ROUNDS)
        uv_run(&fixture->loop, UV_RUN_ONCE);
    pthread_join(thread, NULL);
    assert_true(fixture->calls >= ROUNDS / 2);
    wakeup_close(&fixture->wakeup, NULL);
    close_loop(fixture);
}

static void test_call_after_close_spares_the_reused_descriptor(void **state)
{
    struct fixture *fixture = *state;
    eventfd_t count;
    wakeup_close(&fixture->wakeup, NULL);
    int other = eventfd(0, EFD_NONBLOCK);
    assert_int_equal(other, fixture->wakeup.fd);
    wakeup_send(&fixture->wakeup);
    assert_int_equal(eventfd_read(other, &count), -1);
    close(other);
    close_loop(fixture);
    assert_int_equal(fixture->calls, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_calls_before_a_turn_wake_once, open_fixture),
        cmocka_unit_test_setup(test_last_call_of_a_thread_always_arrives, open_fixture),
        cmocka_unit_test_setup(test_call_after_close_spares_the_reused_descriptor, open_fixture),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
