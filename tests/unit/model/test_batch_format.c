/* The golden bytes of the option `batch` and of later ones. Changing them breaks existing logs and stores. */
#include "command_samples.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Options are written as tag, length and value, and new ones only if they are set. */
static void expect_options_end_with(struct publisher_options options, struct slice golden)
{
    struct encoder plain = {0}, out = {0};
    struct command_publisher_update update = {.publisher_id = 1, .options = options};
    command_publisher_update_encode(&out, 1, &update);
    update.options.batch = BATCH_NONE;
    update.options.had_batch = update.options.has_wide_default = false;
    command_publisher_update_encode(&plain, 1, &update);
    assert_int_equal(out.length, plain.length + golden.length);
    assert_memory_equal(out.data + plain.length, golden.data, golden.length);
    assert_int_equal(command_publisher_update_decode(first_command(&out).body, &update), 0);
    assert_int_equal(update.options.batch, options.batch);
    assert_int_equal(update.options.had_batch, options.had_batch);
    assert_int_equal(update.options.has_wide_default, options.has_wide_default);
    encoder_close(&plain);
    encoder_close(&out);
}

static void test_the_options_are_frozen(void **state)
{
    struct publisher_options options = {
        .type = PUBLISHER_HTTP, .target = slice_text("http://t/"), .batch = BATCH_ARRAY};
    (void)state;
    expect_options_end_with(options, slice_of("\x34\0\1\0\0\0\1", 7));
    options.batch = BATCH_LINES;
    expect_options_end_with(options, slice_of("\x34\0\1\0\0\0\2", 7));
    options.batch = BATCH_NONE;
    options.had_batch = true;
    expect_options_end_with(options, slice_of("\x35\0\1\0\0\0\1", 7));
    options.had_batch = false;
    options.has_wide_default = true;
    expect_options_end_with(options, slice_of("\x36\0\1\0\0\0\1", 7));
}

static void test_the_outcome_of_a_halved_batch_is_frozen(void **state)
{
    static const char golden[] = "\4\0\0\0\1\0\0\0" /* Publisher and count. */
                                 "\0\0\0\0\0\0\0\0" /* Position. */
                                 "\2\1"             /* State and flags. */
                                 "\0\0\0\0\0\0\0\0" /* No next attempt. */
                                 "\1\0\0\0\x08\1\xf4\1"
                                 "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
    const struct outcome outcome = {
        .position = OUTCOME_OF_BATCH,
        .state = DELIVERY_RETRYING,
        .uncounted = true,
        .attempt = {
            .number = 1, .class = ATTEMPT_HTTP_5XX, .status = 500, .maybe_duplicate = true}};
    struct command_outcomes outcomes = {.publisher_id = 4, .count = 1, .outcomes = &outcome};
    struct encoder out = {0};
    struct arena arena = {0};
    (void)state;
    command_outcomes_encode(&out, 1, &outcomes);
    struct slice body = first_command(&out).body;
    assert_int_equal(body.length, sizeof golden - 1);
    assert_memory_equal(body.data, golden, body.length);
    assert_int_equal(command_outcomes_decode(body, &arena, &outcomes), 0);
    assert_int_equal(outcomes.outcomes->position, OUTCOME_OF_BATCH);
    arena_close(&arena);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_options_are_frozen),
        cmocka_unit_test(test_the_outcome_of_a_halved_batch_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
