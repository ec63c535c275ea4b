/* The bytes that end a publisher's progress. */
#include "storage/tables/progress.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Without a short host, the bytes are those of the level before. */
static void test_the_short_host_is_frozen(void **)
{
    static const uint8_t end[40] = {[32] = 9, 7, 6, 5, 4, 3, 2, 1};
    struct progress progress = {.start = 1, .next = 1}, read = {};
    struct encoder plain = {}, out = {};
    progress_encode(&plain, &progress);
    progress.short_host = 0x0102030405060709;
    progress_encode(&out, &progress);
    assert_memory_equal(out.data, plain.data, plain.length);
    assert_true(out.length >= plain.length + sizeof end);
    assert_memory_equal(out.data + out.length - sizeof end, end, sizeof end);
    assert_int_equal(progress_decode(encoder_slice(&out), &read), 0);
    assert_int_equal(read.short_host, progress.short_host);
    progress_close(&read);
    encoder_close(&plain);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_short_host_is_frozen)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
