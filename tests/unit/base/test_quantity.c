#include "base/quantity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void expect(const char *text, enum quantity_unit unit, uint64_t wanted)
{
    uint64_t number = 0;
    if (!quantity_parse(text, unit, &number))
        fail_msg("%s is refused", text);
    assert_int_equal(number, wanted);
}

static void refuse(enum quantity_unit unit, const char *const *texts)
{
    for (; *texts != NULL; texts++) {
        uint64_t number = 7;
        if (quantity_parse(*texts, unit, &number))
            fail_msg("%s is taken", *texts);
        assert_int_equal(number, 7);
    }
}

static void test_plain_numbers_keep_their_meaning(void **state)
{
    (void)state;
    expect("0", QUANTITY_PLAIN, 0);
    expect("18446744073709551615", QUANTITY_PLAIN, UINT64_MAX);
    expect("0000000000000000000000090", QUANTITY_SECONDS, 90);
    expect("90", QUANTITY_MS, 90);
    expect("90", QUANTITY_BYTES, 90);
    refuse(QUANTITY_PLAIN, (const char *[]){"", "-1", "+1", " 1", "1 ", "1.0", "1s", "1GiB",
                                            "18446744073709551616", "0x10", NULL});
}

static void test_durations(void **state)
{
    (void)state;
    expect("30s", QUANTITY_SECONDS, 30);
    expect("2000ms", QUANTITY_SECONDS, 2);
    expect("5m", QUANTITY_SECONDS, 300);
    expect("5min", QUANTITY_SECONDS, 300);
    expect("1h30m", QUANTITY_SECONDS, 5400);
    expect("1.5h", QUANTITY_SECONDS, 5400);
    expect("7d", QUANTITY_SECONDS, 604800);
    expect("7 d", QUANTITY_SECONDS, 604800);
    expect("2w", QUANTITY_SECONDS, 1209600);
    expect("500ms", QUANTITY_MS, 500);
    expect("1.5s", QUANTITY_MS, 1500);
    refuse(QUANTITY_SECONDS, (const char *[]){"500ms", "1.5", "s", "1S", "1M", "1y", "1GiB", "1h30",
                                              "1h ", "1,5h", "-1s", "1.h", ".5h", "1.0000001h",
                                              "99999999999999999999s", "9999999999999999w", NULL});
}

static void test_sizes(void **state)
{
    (void)state;
    expect("64GiB", QUANTITY_BYTES, 64ull << 30);
    expect("64Gi", QUANTITY_BYTES, 64ull << 30);
    expect("64 gib", QUANTITY_BYTES, 64ull << 30);
    expect("1.5KiB", QUANTITY_BYTES, 1536);
    expect("1.5TiB", QUANTITY_BYTES, 3ull << 39);
    expect("10MB", QUANTITY_BYTES, 10000000);
    expect("10B", QUANTITY_BYTES, 10);
    refuse(QUANTITY_BYTES,
           (const char *[]){"64G", "64M", "1.5B", "1GiB1MiB", "1s", "GiB", "99999999TiB", NULL});
}

static void test_units_of_words(void **state)
{
    (void)state;
    assert_int_equal(quantity_unit_of("S"), QUANTITY_SECONDS);
    assert_int_equal(quantity_unit_of("SECONDS"), QUANTITY_SECONDS);
    assert_int_equal(quantity_unit_of("MS"), QUANTITY_MS);
    assert_int_equal(quantity_unit_of("BYTES"), QUANTITY_BYTES);
    assert_int_equal(quantity_unit_of("N"), QUANTITY_PLAIN);
    assert_int_equal(quantity_unit_of(NULL), QUANTITY_PLAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plain_numbers_keep_their_meaning),
        cmocka_unit_test(test_durations),
        cmocka_unit_test(test_sizes),
        cmocka_unit_test(test_units_of_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
