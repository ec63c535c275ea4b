/* What a pipeline leaves undone while a worker is absent, memory is short, or its order changes. */
#include "tests/unit/delivery/pipeline_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_nothing_goes_out_while_no_worker_polls(void **)
{
    struct pipeline_fixture fixture;
    const struct pipeline_view view = view_of_publisher(1, 2);
    fixture_open(&fixture, &view);
    const struct prefetched two[] = {fixture_message(&fixture, 1, 0),
                                     fixture_message(&fixture, 2, 0)};
    fixture_step(&fixture);
    fixture_feed(&fixture, two, 2);
    fixture_apply(&fixture, PIPELINE_GRANT, 0);
    uint64_t token = fixture_send(&fixture, 1);
    pipeline_demand(fixture.pipeline, (struct demand){.is_absent = true});
    fixture_sends_nothing(&fixture);
    assert_false(pipeline_admit(fixture.pipeline, token, NOW_MS));
    fixture_close(&fixture);
}

/* The second message waits behind the first, and is parked so that the third can go. */
static size_t held_after_parking(size_t allowance, size_t bytes)
{
    struct pipeline_fixture fixture;
    struct pipeline_view view = view_of_publisher(1, 3);
    view.publisher.options.ordering = ORDERING_KEY;
    fixture_open(&fixture, &view);
    struct prefetched three[] = {fixture_message(&fixture, 1, 0),
                                 fixture_payload(&fixture, 2, bytes),
                                 fixture_message(&fixture, 3, 0)};
    three[0].key = three[1].key = 1;
    three[2].key = 2;
    fixture_step(&fixture);
    pipeline_allow(fixture.pipeline, allowance);
    fixture_feed(&fixture, three, 3);
    assert_int_equal(fixture.effects.grant.parked_count, 1);
    size_t held = pipeline_held_bytes(fixture.pipeline);
    fixture_close(&fixture);
    return held;
}

static void test_parked_messages_stay_only_in_spare_memory(void **)
{
    enum { BYTES = 50 * 1000 };
    assert_true(held_after_parking(SIZE_MAX, BYTES) > BYTES);
    assert_true(held_after_parking(BYTES + 2000, BYTES) < BYTES);
}

/* Each step of a new order changes the keys, so a page of them would be outdated at once. */
static void test_a_new_order_is_completed_before_the_keys_are_read(void **)
{
    struct pipeline_fixture fixture;
    struct pipeline_view view = view_of_publisher(3, 2);
    view.publisher.options.ordering = ORDERING_KEY;
    view.ordered_waits = 1;
    view.reorders = true;
    fixture_open(&fixture, &view);
    fixture_step(&fixture);
    assert_true(fixture.effects.index_keys && !fixture.effects.read_keys);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_goes_out_while_no_worker_polls),
        cmocka_unit_test(test_parked_messages_stay_only_in_spare_memory),
        cmocka_unit_test(test_a_new_order_is_completed_before_the_keys_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
