/* Id spaces over restores: what has a public id keeps it. */
#include "storage/model/id_space.h"

#include "base/error.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static void test_messages_keep_theirs(void **state)
{
    struct id_spaces spaces = id_spaces_one(7);
    (void)state;
    assert_int_equal(id_space_of(&spaces, 1), 7);
    assert_int_equal(id_space_of(&spaces, UINT64_MAX), 7);
    assert_true(id_spaces_add(&spaces, 100, 8, 1));
    assert_true(id_spaces_add(&spaces, 200, 9, 1));
    assert_int_equal(id_space_of(&spaces, 99), 7);
    assert_int_equal(id_space_of(&spaces, 100), 8);
    assert_int_equal(id_space_of(&spaces, 199), 8);
    assert_int_equal(id_space_of(&spaces, 200), 9);
    spaces = id_spaces_one(0);
    assert_int_equal(spaces.count, 0);
    assert_int_equal(id_space_of(&spaces, 5), 0);
}

/* Restored again before anything was published: one range, not two. */
static void test_an_empty_range_is_replaced(void **state)
{
    struct id_spaces spaces = id_spaces_one(7);
    (void)state;
    assert_true(id_spaces_add(&spaces, 100, 8, 1));
    assert_true(id_spaces_add(&spaces, 100, 9, 1));
    assert_int_equal(spaces.count, 2);
    assert_int_equal(id_space_of(&spaces, 100), 9);
    assert_int_equal(id_space_of(&spaces, 99), 7);
}

static void test_what_no_message_has_is_forgotten(void **state)
{
    struct id_spaces spaces = id_spaces_one(1);
    (void)state;
    for (uint64_t i = 1; i < BOUND_ID_SPACES; i++)
        assert_true(id_spaces_add(&spaces, 100 * i, 1 + i, 1));
    assert_false(id_spaces_add(&spaces, 100000, 99, 99));
    assert_true(id_spaces_add(&spaces, 100000, 99, 300));
    assert_int_equal(id_space_of(&spaces, 300), 4);
    assert_int_equal(id_space_of(&spaces, 400), 5);
    assert_int_equal(id_space_of(&spaces, 100000), 99);
}

static void test_the_row_is_frozen(void **state)
{
    static const uint8_t bytes[] = {1, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0,
                                    2, 1, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 9};
    struct id_spaces spaces = id_spaces_one(7);
    struct id_spaces read;
    struct encoder row = {0};
    (void)state;
    assert_true(id_spaces_add(&spaces, 0x102, 0x0900000000000008, 1));
    id_spaces_encode(&row, &spaces);
    assert_int_equal(row.length, sizeof bytes);
    assert_memory_equal(row.data, bytes, sizeof bytes);
    assert_int_equal(id_spaces_decode(encoder_slice(&row), &read), 0);
    assert_int_equal(read.count, 2);
    assert_memory_equal(read.ranges, spaces.ranges, sizeof spaces.ranges);
    encoder_close(&row);
}

static void test_malformed_rows(void **state)
{
    uint8_t bytes[(BOUND_ID_SPACES + 1) * 16] = {1, [8] = 7, [16] = 2, [24] = 8};
    struct id_spaces read;
    (void)state;
    assert_int_equal(id_spaces_decode(slice_of(bytes, 32), &read), 0);
    assert_int_equal(id_spaces_decode(slice_of(bytes, 0), &read), ERR_CORRUPT);
    assert_int_equal(id_spaces_decode(slice_of(bytes, 31), &read), ERR_CORRUPT);
    assert_int_equal(id_spaces_decode(slice_of(bytes, 48), &read), ERR_CORRUPT);
    assert_int_equal(id_spaces_decode(slice_of(bytes, sizeof bytes), &read), ERR_VERSION);
    bytes[0] = 2;
    assert_int_equal(id_spaces_decode(slice_of(bytes, 16), &read), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_keep_theirs),
        cmocka_unit_test(test_an_empty_range_is_replaced),
        cmocka_unit_test(test_what_no_message_has_is_forgotten),
        cmocka_unit_test(test_the_row_is_frozen),
        cmocka_unit_test(test_malformed_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
