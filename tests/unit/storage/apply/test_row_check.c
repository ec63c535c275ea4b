/* A backup decodes runs later than `check` does, but must find the same faults. */
#include "tests/unit/storage/fixture.h"

#include "storage/apply/row_check.h"
#include "storage/tables/body.h"

enum { RUNS = 200, PAYLOAD_MAX = 4 * RUN_CHUNK_BYTES };

/* Some runs lack a row, or have a message that cannot be decoded. */
static void put_run(struct transaction *transaction, uint64_t id, uint64_t *random)
{
    static const uint8_t payload[PAYLOAD_MAX];
    const struct message message = {
        .topic_id = 1, .payload = slice_of(payload, 1 + random_below(random, PAYLOAD_MAX))};
    struct encoder record = {0};
    message_encode(&record, &message);
    record.length -= random_below(random, 5) == 0;
    const struct body_piece piece = {.record = encoder_slice(&record)};
    assert_int_equal(body_put(transaction, FEATURE_LEVEL_KNOWN, id, &piece, 1, NULL), 0);
    encoder_close(&record);
    uint32_t lost = random_below(random, 10);
    struct key key = key_of_chunk(id, lost);
    assert_int_equal(record_delete(transaction, lost == 0 ? DATABASE_MESSAGE : DATABASE_CHUNK,
                                   key_slice(&key), NULL),
                     0);
}

static void test_the_count_of_faults_equals_the_failed_checks(void **state)
{
    const struct environment_options options = {
        .map_bytes = FIXTURE_MAP_BYTES, .end = DATABASE_COUNT, .unsynced = true};
    struct environment *environment;
    struct transaction transaction;
    char directory[64];
    uint64_t random = random_seed(20261231);
    uint64_t counted = 0;
    uint64_t failed = 0;
    (void)state;
    fixture_make_directory(directory);
    assert_int_equal(environment_open(directory, &options, &environment, NULL), 0);
    assert_int_equal(transaction_begin(environment, true, &transaction, NULL), 0);
    for (uint64_t id = 1; id <= RUNS; id++)
        put_run(&transaction, id, &random);
    for (int i = 0; i < DATABASE_COUNT; i++) {
        struct cursor cursor;
        int rc = cursor_open_at(&transaction, (enum database)i, slice_of(NULL, 0), &cursor, NULL);
        for (; rc == 0; rc = cursor_next(&cursor, NULL)) {
            failed += row_check(&cursor, &(uint64_t){0}, NULL) != 0;
            row_count_faults(&cursor, &counted);
        }
        cursor_close(&cursor);
    }
    assert_in_range(failed, RUNS / 10, RUNS / 2);
    assert_int_equal(counted, failed);
    transaction_abort(&transaction);
    environment_close(environment);
    fixture_remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_count_of_faults_equals_the_failed_checks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
