/* The list of former publishers stays bounded, and forgets no deletion without a stand-in. */
#include "storage/model/former_publishers.h"

#include "base/error.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_the_format_is_frozen(void **state)
{
    static const char golden[] = "\7\0\0\0\2\11\0\0\0\0\0\0\0\3\0crm\1\0t";
    const struct publisher_options old = {
        .type = PUBLISHER_PUBSUB, .name = slice_text("crm"), .target = slice_text("t")};
    struct arena arena = {0};
    (void)state;
    struct slice list = former_publishers_add(slice_text(""), 7, &old, slice_text(""), 0, &arena);
    list = former_publishers_add(list, 7, &old, slice_text(""), 9, &arena);
    assert_true(slice_equal(list, slice_of(golden, sizeof golden - 1)));
    for (size_t length = 1; length < list.length; length++) {
        struct slice cut = slice_of(list.data, length);
        assert_int_equal(former_publishers_next(&cut, &(struct former_publisher){0}), ERR_CORRUPT);
    }
    arena_close(&arena);
}

static void test_the_last_forgotten_deletion_stands_for_all(void **state)
{
    const struct publisher_options old = {.type = PUBLISHER_HTTP,
                                          .target = slice_text("http://a/secret")};
    struct encoder kept = {0};
    struct former_publisher entry;
    (void)state;
    for (uint32_t id = 1; id <= BOUND_FORMER_PUBLISHERS + 10; id++) {
        struct arena arena = {0};
        struct slice list = former_publishers_add(encoder_slice(&kept), id, &old, slice_text(""),
                                                  id % 2 == 1 ? id : 0, &arena);
        kept.length = 0;
        encoder_bytes(&kept, list);
        arena_close(&arena);
    }
    struct slice list = encoder_slice(&kept);
    const struct publisher_options other = {.type = PUBLISHER_HTTP,
                                            .target = slice_text("http://a/other")};
    assert_int_equal(former_publishers_end_at(list, &old, 1), BOUND_FORMER_PUBLISHERS + 9);
    assert_int_equal(former_publishers_end_at(list, &other, 1), 9);
    assert_int_equal(former_publishers_end_at(list, &other, 9), 0);
    assert_null(memmem(list.data, list.length, "secret", 6));
    assert_int_equal(former_publishers_next(&list, &entry), 0);
    assert_true(entry.id == 9 && entry.end == 9 && entry.target.length == 0);
    for (uint32_t id = 11; id <= BOUND_FORMER_PUBLISHERS + 10; id++)
        assert_true(former_publishers_next(&list, &entry) == 0 && entry.id == id &&
                    entry.target.length > 0);
    assert_int_equal(list.length, 0);
    encoder_close(&kept);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_format_is_frozen),
        cmocka_unit_test(test_the_last_forgotten_deletion_stands_for_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
