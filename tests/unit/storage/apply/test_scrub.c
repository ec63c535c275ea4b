/* Every record is read, whatever the steps, and damage is named and passed. */
#include "tests/unit/storage/story.h"

#include "storage/apply/machine.h"
#include "storage/apply/scrub.h"
#include "storage/query/view.h"

#include <stdlib.h>

static uint64_t all_records(struct story *story)
{
    return story_records(story);
}

static void test_every_record_is_read(void **state)
{
    static const uint64_t steps[] = {1, 100, 1 << 30};
    struct story story;
    struct error error = {0};
    (void)state;
    story_begin_all(&story, FEATURE_LEVEL_KNOWN);
    for (int i = 0; i < 3; i++) {
        struct scrub scrub = {0};
        int rc;
        unsigned count = 1;
        while ((rc = scrub_step(story.fixture.store, &scrub, steps[i], &error)) == 0)
            count++;
        assert_int_equal(rc, ERR_END);
        assert_int_equal(scrub.records, all_records(&story));
        assert_true(i == 2 ? count == 1 : count > 10);
    }
    story_end(&story);
}

/* Between two steps the record at hand goes, and others come. */
static void test_a_store_that_changes(void **state)
{
    struct story story;
    struct error error = {0};
    struct scrub scrub = {0};
    int rc;
    (void)state;
    story_begin_all(&story, FEATURE_LEVEL_KNOWN);
    while ((rc = scrub_step(story.fixture.store, &scrub, 1, &error)) == 0) {
        encode_messages(&story.entry, 9000, 1, 1, "{}");
        assert_int_equal(story_tell(&story).code, 0);
        fixture_commit(&story.fixture);
    }
    assert_int_equal(rc, ERR_END);
    story_end(&story);
}

/* Puts the value of one record under another key: its checksum does not fit there. */
static void damage(struct store *store, enum database database)
{
    struct error error = {0};
    struct transaction transaction;
    struct cursor cursor;
    struct key key = {0};
    expect_ok(transaction_begin(store->environment, true, &transaction, &error), &error);
    expect_ok(cursor_open(&transaction, database, &cursor, &error), &error);
    expect_ok(cursor_seek(&cursor, slice_of(NULL, 0), &error), &error);
    while (cursor_next(&cursor, &error) == 0)
        ;
    memcpy(key.bytes, cursor.key.data, cursor.key.length);
    key.length = cursor.key.length;
    key.bytes[0] = 0xff;
    struct slice value = cursor_value(&cursor);
    uint8_t *copy = memory_new(value.length);
    memcpy(copy, value.data, value.length);
    cursor_close(&cursor);
    expect_ok(record_append(&transaction, database, key_slice(&key), slice_of(copy, value.length),
                            &error),
              &error);
    expect_ok(transaction_commit(&transaction, &error), &error);
    free(copy);
}

static void test_damage_is_named_and_passed(void **state)
{
    struct story story;
    struct error error = {0};
    struct scrub scrub = {0};
    unsigned found = 0;
    int rc;
    (void)state;
    story_begin_all(&story, FEATURE_LEVEL_KNOWN);
    uint64_t records = all_records(&story);
    damage(story.fixture.store, DATABASE_MESSAGE);
    damage(story.fixture.store, DATABASE_TOKEN);
    while ((rc = scrub_step(story.fixture.store, &scrub, 1 << 20, &error)) != ERR_END) {
        assert_int_equal(rc, ERR_CORRUPT);
        assert_non_null(strstr(error.text, found == 0 ? "database msg, key ff" : "database token"));
        found++;
    }
    assert_int_equal(found, 2);
    assert_int_equal(scrub.records, records);
    view_end(story.view);
    encoder_close(&story.entry);
    fixture_close(&story.fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_record_is_read),
        cmocka_unit_test(test_a_store_that_changes),
        cmocka_unit_test(test_damage_is_named_and_passed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
