/* The free space is computed from the trees' sizes, and must equal LMDB's list of free pages. */
#include "tests/unit/storage/fixture.h"

#include "storage/db/record.h"

#include <lmdb.h>
#include <unistd.h>

enum { COMMITS = 300, KEYS = 500, VALUE_MAX = 20000 };

static uint64_t listed_pages(struct transaction *transaction)
{
    MDB_cursor *cursor;
    MDB_val value;
    uint64_t pages = 0;
    assert_int_equal(mdb_cursor_open(transaction->txn, 0, &cursor), 0);
    while (mdb_cursor_get(cursor, &(MDB_val){0}, &value, MDB_NEXT) == 0) {
        size_t count;
        memcpy(&count, value.mv_data, sizeof count);
        pages += count;
    }
    mdb_cursor_close(cursor);
    return pages;
}

static void change(struct transaction *transaction, uint64_t *random)
{
    static const uint8_t zeros[VALUE_MAX];
    enum database database = (enum database)random_below(random, 3);
    uint32_t deleted = random_below(random, 11);
    if (random_below(random, 30) == 0)
        assert_int_equal(record_clear(transaction, database, NULL), 0);
    for (uint32_t i = random_below(random, 2 * KEYS); i > 0; i--) {
        struct key key = key_of_u32(random_below(random, KEYS));
        struct slice value =
            slice_of(zeros, random_below(random, VALUE_MAX) >> random_below(random, 8));
        int rc = random_below(random, 10) < deleted
                     ? record_delete(transaction, database, key_slice(&key), NULL)
                     : record_put(transaction, database, key_slice(&key), value, NULL);
        assert_int_equal(rc, 0);
    }
}

static void test_reusable_bytes_are_those_of_the_free_pages(void **state)
{
    const struct environment_options options = {
        .map_bytes = FIXTURE_MAP_BYTES, .end = DATABASE_COUNT, .unsynced = true};
    struct environment *environment;
    char directory[64];
    uint64_t random = random_seed(20261231);
    (void)state;
    fixture_make_directory(directory);
    assert_int_equal(environment_open(directory, &options, &environment, NULL), 0);
    for (int i = 0; i < COMMITS; i++) {
        struct transaction transaction;
        struct store_space space;
        assert_int_equal(transaction_begin(environment, true, &transaction, NULL), 0);
        change(&transaction, &random);
        assert_int_equal(transaction_commit(&transaction, NULL), 0);
        assert_int_equal(environment_space(environment, &space, NULL), 0);
        assert_int_equal(transaction_begin(environment, false, &transaction, NULL), 0);
        assert_int_equal(space.reusable_bytes,
                         listed_pages(&transaction) * (uint64_t)sysconf(_SC_PAGESIZE));
        transaction_abort(&transaction);
    }
    environment_close(environment);
    fixture_remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reusable_bytes_are_those_of_the_free_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
