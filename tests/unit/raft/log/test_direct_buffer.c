/* Memory for direct writes: its contents, and where its huge pages begin. */
#include "raft/log/direct_buffer.h"
#include "raft/log/segment.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { SMALL = 2 * SEGMENT_BLOCK, BYTES = 2 * HUGE_PAGE_BYTES };

static void check_usable(size_t bytes, size_t small_bytes)
{
    static const uint8_t zeros[SEGMENT_BLOCK];
    struct direct_buffer buffer;
    assert_true(direct_buffer_open(&buffer, bytes, small_bytes));
    assert_int_equal((uintptr_t)(buffer.data + small_bytes) % HUGE_PAGE_BYTES, 0);
    assert_true(buffer.data >= (uint8_t *)buffer.mapping);
    assert_true(buffer.data + bytes <= (uint8_t *)buffer.mapping + buffer.mapped_bytes);
    for (size_t at = 0; at < bytes; at += SEGMENT_BLOCK)
        assert_memory_equal(buffer.data + at, zeros, SEGMENT_BLOCK);
    memset(buffer.data, 0xff, bytes);
    direct_buffer_close(&buffer);
}

static void test_a_buffer_is_zeroed_writable_and_aligned_for_huge_pages(void **state)
{
    (void)state;
    check_usable(SEGMENT_BLOCK, 0);
    check_usable(SMALL, SMALL);
    check_usable(BYTES, 0);
    check_usable(BYTES, SMALL);
    check_usable(BYTES + SMALL + SEGMENT_BLOCK, SMALL);
}

static size_t resident_bytes(const struct direct_buffer *buffer)
{
    unsigned char pages[2 * BYTES / SEGMENT_BLOCK] = {0};
    size_t count = 0;
    assert_int_equal(mincore(buffer->mapping, buffer->mapped_bytes, pages), 0);
    for (size_t i = 0; i < sizeof pages; i++)
        count += pages[i] & 1u;
    return count * (size_t)getpagesize();
}

static void test_a_small_write_takes_no_huge_page(void **state)
{
    struct direct_buffer buffer;
    (void)state;
    assert_true(direct_buffer_open(&buffer, BYTES, SMALL));
    memset(buffer.data, 0xff, SMALL);
    assert_in_range(resident_bytes(&buffer), SMALL, HUGE_PAGE_BYTES / 2);
    direct_buffer_close(&buffer);
}

static void test_a_buffer_beyond_the_address_space_is_refused(void **state)
{
    struct direct_buffer buffer = {0};
    (void)state;
    assert_false(direct_buffer_open(&buffer, SIZE_MAX / 2, SMALL));
    direct_buffer_close(&buffer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_buffer_is_zeroed_writable_and_aligned_for_huge_pages),
        cmocka_unit_test(test_a_small_write_takes_no_huge_page),
        cmocka_unit_test(test_a_buffer_beyond_the_address_space_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
