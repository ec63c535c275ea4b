#include "tests/unit/storage/fixture.h"

#include "src/api/keys_limit.h"

#define GIB (UINT64_C(1) << 30)
#define MILLION UINT64_C(1000000)

static uint64_t limit_of(uint64_t disk_gib, uint64_t store_gib, uint64_t keys, uint64_t key_bytes)
{
    return keys_limit(disk_gib * GIB, store_gib * GIB, keys, keys * key_bytes);
}

static void test_the_defaults_keep_a_thousand_a_second_without_a_warning(void **state)
{
    (void)state;
    for (uint64_t hour = 0; hour <= 24; hour++)
        assert_true(limit_of(100, 64, hour * 3600 * 1000, 250) * 8 / 10 > 86400 * 1000);
}

static void test_a_small_disk_or_store_keeps_ten_million(void **state)
{
    (void)state;
    for (uint64_t gib = 0; gib < 10; gib++) {
        assert_int_equal(limit_of(gib, 64, 0, 0), 10 * MILLION);
        assert_int_equal(limit_of(1000, gib, 0, 0), 10 * MILLION);
    }
}

static void test_further_keys_of_any_length_leave_room_for_messages(void **state)
{
    uint64_t seed = random_seed(1);
    (void)state;
    for (int i = 0; i < 1000; i++) {
        uint64_t disk = 10 + random_below(&seed, 200);
        uint64_t store = 10 + random_below(&seed, 100);
        uint64_t bytes = 80 + random_below(&seed, 700);
        uint64_t keys = 0;
        while (keys < limit_of(disk, store, keys, bytes))
            keys += MILLION;
        assert_in_range(keys, 10 * MILLION, 120 * MILLION);
        assert_true(keys == 10 * MILLION ||
                    (keys * bytes <= disk * GIB / 2 && keys * bytes <= store * GIB / 4 * 3));
    }
}

static void test_keys_are_replaced_after_the_room_has_shrunk(void **state)
{
    (void)state;
    assert_int_equal(limit_of(20, 64, 55 * MILLION, 200), 55 * MILLION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_defaults_keep_a_thousand_a_second_without_a_warning),
        cmocka_unit_test(test_a_small_disk_or_store_keeps_ten_million),
        cmocka_unit_test(test_further_keys_of_any_length_leave_room_for_messages),
        cmocka_unit_test(test_keys_are_replaced_after_the_room_has_shrunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
