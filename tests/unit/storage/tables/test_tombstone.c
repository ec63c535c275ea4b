/* How many tombstones a topic keeps. What they are for: tests/sim/link_both_ways.c. */
#include "tests/unit/storage/fixture.h"

#include "storage/apply/machine.h"
#include "storage/tables/tombstone.h"

static void add(struct store *store, uint32_t topic_id, enum tombstone_cause cause, uint64_t from,
                uint32_t count)
{
    struct tombstone all[EXPIRE_MAX];
    struct error error = {0};
    for (uint32_t i = 0; i < count; i++)
        all[i] = (struct tombstone){from + i, ~(from + i)};
    expect_ok(
        tombstones_add(&store->transaction, &store->scratch, topic_id, cause, all, count, &error),
        &error);
}

static bool has(struct store *store, uint32_t topic_id, uint64_t id)
{
    return tombstone_find(&store->transaction, topic_id, (struct tombstone){id, ~id}, NULL) == 0;
}

static void test_each_topic_and_cause_keeps_its_newest(void **state)
{
    enum { BLOCK = 128 };
    struct fixture fixture;
    struct error error = {0};
    uint64_t random = random_seed(1), next = 3, bytes;
    (void)state;
    fixture_open(&fixture);
    struct store *store = fixture.store;
    expect_ok(machine_begin(store, &error), &error);
    add(store, 1, TOMBSTONE_ERASED, 1, 1);
    add(store, 2, TOMBSTONE_REMOVED, 2, 1);
    while (next < 2 * BOUND_TOMBSTONES) {
        uint32_t count = 1 + random_below(&random, EXPIRE_MAX);
        add(store, 1, TOMBSTONE_REMOVED, next, count);
        next += count;
        assert_true(has(store, 1, next - 1) && !has(store, 1, next));
        if (next < BOUND_TOMBSTONES + BLOCK)
            continue;
        assert_true(has(store, 1, next - BOUND_TOMBSTONES + BLOCK));
        assert_false(has(store, 1, next - BOUND_TOMBSTONES - 1));
    }
    assert_true(has(store, 1, 1) && has(store, 2, 2) && !has(store, 1, 2));
    expect_ok(record_space(&store->transaction, DATABASE_TOMBSTONE, &bytes, &error), &error);
    assert_in_range(bytes, 8 * BOUND_TOMBSTONES, 20 * BOUND_TOMBSTONES);
    fixture_close(&fixture);
}

static void test_the_hash_is_frozen(void **state)
{
    const struct message message = {
        .id = 8, .received_ms = 5, .key = slice_text("k"), .payload = slice_text("1")};
    (void)state;
    assert_int_equal(tombstone_of(8, &message).hash, 0x5fbd330f5e44d6db);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_topic_and_cause_keeps_its_newest),
        cmocka_unit_test(test_the_hash_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
