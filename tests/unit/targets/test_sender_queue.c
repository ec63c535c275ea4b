/* A request waits in its sender's queue only briefly, wherever the clock goes. */
#include "src/targets/sender_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { DISPATCHED_MS = 10'000'000, HOUR_MS = 3'600'000 };

static bool goes_back_at(uint64_t wall_ms)
{
    struct terms terms = {};
    struct ticket first = {
        .terms = &terms,
        .send = {.publisher_id = 1, .in_flight_max = 1, .permit.dispatched_ms = DISPATCHED_MS}};
    struct ticket second = first;
    struct sender_queue queue = {};
    struct queue_items unsent = STAILQ_HEAD_INITIALIZER(unsent);
    assert_true(sender_queue_add(&queue, &first, &unsent));
    assert_false(sender_queue_add(&queue, &second, &unsent));
    sender_queue_sweep(&queue, wall_ms, &unsent);
    bool has_gone_back = !STAILQ_EMPTY(&unsent);
    sender_queue_ended(&queue, &first, &unsent);
    sender_queue_close(&queue);
    return has_gone_back;
}

static void test_a_request_goes_back_after_a_second_or_if_the_clock_is_set_back(void **)
{
    assert_false(goes_back_at(DISPATCHED_MS + 10));
    assert_true(goes_back_at(DISPATCHED_MS + 1000));
    assert_true(goes_back_at(DISPATCHED_MS - HOUR_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_goes_back_after_a_second_or_if_the_clock_is_set_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
