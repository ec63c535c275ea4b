/* The size of a link's requests follows what its line takes. */
#include "src/delivery/controller/controller.h"

#include "base/bounds.h"
#include "storage/model/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Sends a full request, and returns the size of the next one. */
static size_t after(struct controller *controller, struct attempt attempt)
{
    struct publisher_options options;
    publisher_options_init_link(&options);
    controller_size_request(controller, &options, controller_request_bytes(controller, &options),
                            &(struct target_result){.attempt = &attempt});
    return controller_request_bytes(controller, &options);
}

static size_t settle(struct controller *controller, size_t bytes_per_second)
{
    size_t bytes = after(controller, (struct attempt){.class = ATTEMPT_CONNECT});
    for (int i = 0; i < 20; i++)
        bytes = after(controller,
                      (struct attempt){.status = 200,
                                       .duration_ms = (uint32_t)(1000 * bytes / bytes_per_second)});
    return bytes;
}

static void test_a_request_takes_a_quarter_to_half_of_the_timeout(void **state)
{
    struct controller controller = {0};
    (void)state;
    assert_in_range(settle(&controller, 8000), 8000 * 30 / 4, 8000 * 30 / 2);
    assert_int_equal(settle(&controller, 10000000), BOUND_LINK_REQUEST_BYTES);
    assert_in_range(settle(&controller, 1200), 1200 * 30 / 4, 1200 * 30 / 2);
}

static void test_only_failures_that_the_size_may_cause_halve_it(void **state)
{
    struct controller controller = {0};
    (void)state;
    assert_int_equal(after(&controller, (struct attempt){.class = ATTEMPT_HTTP_4XX, .status = 401}),
                     16384);
    assert_int_equal(after(&controller, (struct attempt){.class = ATTEMPT_TIMEOUT}), 8192);
    assert_int_equal(after(&controller, (struct attempt){.class = ATTEMPT_HTTP_4XX, .status = 413}),
                     4096);
    assert_int_equal(after(&controller, (struct attempt){.class = ATTEMPT_HTTP_5XX, .status = 507}),
                     2048);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_takes_a_quarter_to_half_of_the_timeout),
        cmocka_unit_test(test_only_failures_that_the_size_may_cause_halve_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
