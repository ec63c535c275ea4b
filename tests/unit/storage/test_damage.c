/* Bits that flip and files that are cut: found, and named. */
#include "story.h"

#include "storage/schema.h"

#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char payload[] = "{\"find\":\"this very payload in the file\"}";

static void fill(struct fixture *fixture)
{
    struct encoder entry = {0};
    struct topic_options topic = fixture_topic("find-this-topic-name");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://find-this/")};
    uint64_t open[] = {1, 2, 3};
    uint32_t count;
    fixture_open(fixture);
    command_topic_create_encode(&entry, 1000, &topic);
    command_publisher_create_encode(&entry, 1000, &create);
    encode_messages(&entry, 2000, 1, 5, payload);
    encode_grant(&entry, 2000, 1, 1, 3, 3, open, 3);
    encode_outcome(&entry, 2500, 1, 1, DELIVERY_DELIVERED, 200, 0);
    encode_outcome(&entry, 2500, 1, 2, DELIVERY_RETRYING, 500, 9000);
    fixture_apply(fixture, &entry, &count);
    fixture_commit(fixture);
    encoder_close(&entry);
}

static int try_open(struct fixture *fixture, struct error *error)
{
    struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    store_close(fixture->store);
    fixture->store = NULL;
    return store_open(fixture->directory, &options, &fixture->store, error);
}

static void test_a_flipped_payload_bit_is_named(void **state)
{
    struct fixture fixture;
    struct error error = {0};
    struct view *view;
    struct message_view message;
    struct feed_item *items;
    struct verify_report report;
    uint32_t count;
    (void)state;
    fill(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    fixture_flip(&fixture, slice_text(payload), 10);
    expect_ok(try_open(&fixture, &error), &error);
    expect_ok(view_begin(fixture.store, &view, &error), &error);
    assert_int_equal(query_message(view, 1, &fixture.arena, &message, &error), ERR_CORRUPT);
    assert_non_null(strstr(error.text, "database msg"));
    assert_non_null(strstr(error.text, "0000000000000001"));
    assert_int_equal(query_feed(view, 1, 2, 10, 1000, &fixture.arena, &items, &count, &error),
                     ERR_CORRUPT);
    assert_int_equal(verify_all(view, &report, &error), ERR_CORRUPT);
    assert_non_null(strstr(error.text, "database msg"));
    view_end(view);
    fixture_close(&fixture);
}

/* What is kept in memory is checked when it is loaded. */
static void test_a_flipped_topic_bit_is_named(void **state)
{
    struct fixture fixture;
    struct error error = {0};
    (void)state;
    fill(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    /* The origin's host stands in the row only, not in the name's key. */
    fixture_flip(&fixture, slice_text("http://origin.example/"), 3);
    assert_int_equal(try_open(&fixture, &error), ERR_CORRUPT);
    assert_non_null(strstr(error.text, "database topic, key 00000001"));
    fixture_close(&fixture);
}

/* Apply reads before it changes: a damaged record stops the node. */
static void test_a_flipped_row_stops_apply(void **state)
{
    struct fixture fixture;
    struct encoder entry = {0};
    struct error error = {0};
    struct command_result *results;
    uint32_t count;
    (void)state;
    fill(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    fixture_flip(&fixture, slice_text("sorry"), 0); /* In `exc`, and in `hot`. */
    int rc = try_open(&fixture, &error);
    if (rc == 0) {
        encode_positions(&entry, COMMAND_INTENT, 3000, 1, 2);
        rc = store_apply(fixture.store, 2, encoder_slice(&entry), &fixture.arena, &results, &count,
                         &error);
    }
    assert_int_equal(rc, ERR_CORRUPT);
    assert_non_null(strstr(error.text, "checksum"));
    encoder_close(&entry);
    fixture_close(&fixture);
}

/* A file without its end is an error somewhere, never a dead process. Pages that were free are not
 * missed. */
static void test_a_cut_file_is_survived(void **state)
{
    struct error error = {0};
    char path[100];
    struct stat stat;
    int found = 0;
    (void)state;
    for (int pages = 1; pages <= 12; pages++) {
        struct fixture fixture;
        fill(&fixture);
        store_close(fixture.store);
        fixture.store = NULL;
        fixture_data_path(&fixture, path);
        assert_int_equal(lstat(path, &stat), 0);
        off_t length = stat.st_size - (off_t)pages * 4096;
        assert_int_equal(truncate(path, length > 8192 ? length : 8192), 0);
        int rc = try_open(&fixture, &error);
        if (rc == 0) {
            struct view *view;
            struct verify_report report;
            expect_ok(view_begin(fixture.store, &view, &error), &error);
            rc = verify_all(view, &report, &error);
            view_end(view);
        }
        assert_true(rc == 0 || rc == ERR_CORRUPT);
        found += rc == ERR_CORRUPT;
        fixture_close(&fixture);
    }
    assert_true(found >= 8);
}

/* The process was killed while LMDB wrote the file's first pages. */
static void test_a_file_without_its_header_is_created_again(void **state)
{
    struct fixture fixture;
    struct error error = {0};
    char path[100];
    (void)state;
    fixture_open(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    fixture_data_path(&fixture, path);
    assert_int_equal(truncate(path, 4096), 0);
    expect_ok(try_open(&fixture, &error), &error);
    assert_int_equal(store_applied_index(fixture.store), 0);
    fixture_close(&fixture);
}

static void test_a_file_of_garbage_is_refused(void **state)
{
    struct fixture fixture;
    struct error error = {0};
    char path[100];
    uint8_t garbage[16384];
    (void)state;
    fill(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    fixture_data_path(&fixture, path);
    memset(garbage, 0xa5, sizeof garbage);
    int fd = open(path, O_WRONLY | O_TRUNC);
    assert_int_equal(write(fd, garbage, sizeof garbage), sizeof garbage);
    close(fd);
    assert_int_equal(try_open(&fixture, &error), ERR_CORRUPT);
    assert_non_null(strstr(error.text, fixture.directory));
    fixture_close(&fixture);
}

/* ---- Every database ---- */

/* Flips one bit in the checksum's sight of the database's first record. */
static void flip_first(const char *directory, enum database database)
{
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi dbi;
    MDB_cursor *cursor;
    MDB_val key;
    MDB_val value;
    assert_int_equal(mdb_env_create(&env), 0);
    mdb_env_set_maxdbs(env, DATABASE_COUNT);
    assert_int_equal(mdb_env_open(env, directory, 0, 0600), 0);
    assert_int_equal(mdb_txn_begin(env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_dbi_open(txn, database_name(database), 0, &dbi), 0);
    assert_int_equal(mdb_cursor_open(txn, dbi, &cursor), 0);
    if (mdb_cursor_get(cursor, &key, &value, MDB_FIRST) != 0)
        fail_msg("database %s is empty", database_name(database));
    uint8_t *copy = memory_new(value.mv_size);
    memcpy(copy, value.mv_data, value.mv_size);
    copy[value.mv_size / 2] ^= 4;
    value.mv_data = copy;
    assert_int_equal(mdb_cursor_put(cursor, &key, &value, MDB_CURRENT), 0);
    mdb_cursor_close(cursor);
    assert_int_equal(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
    free(copy);
}

static void test_every_database_is_verified(void **state)
{
    struct command_circuit circuit = {.publisher_id = 1, .circuit = {.state = CIRCUIT_OPEN}};
    (void)state;
    for (int i = 0; i < DATABASE_COUNT; i++) {
        struct story story;
        struct error error = {0};
        char words[40];
        story_begin_all(&story);
        story_add_newest(&story);
        command_circuit_encode(&story.entry, 2000, &circuit);
        assert_int_equal(story_tell(&story).code, 0);
        fixture_commit(&story.fixture);
        view_end(story.view);
        store_close(story.fixture.store);
        story.fixture.store = NULL;
        flip_first(story.fixture.directory, (enum database)i);
        int rc = try_open(&story.fixture, &error);
        if (rc == 0) {
            struct view *view;
            struct verify_report report;
            expect_ok(view_begin(story.fixture.store, &view, &error), &error);
            rc = verify_all(view, &report, &error);
            view_end(view);
        }
        snprintf(words, sizeof words, "database %s,", database_name((enum database)i));
        assert_int_equal(rc, ERR_CORRUPT);
        assert_non_null(strstr(error.text, words));
        encoder_close(&story.entry);
        fixture_close(&story.fixture);
    }
}

/* The formats of all rows, and what apply makes of a history that has them. */
static void test_the_state_of_all_is_frozen(void **state)
{
    struct story story;
    (void)state;
    story_begin_all(&story);
    struct state_hash hash = store_state_hash(story.fixture.store);
    assert_int_equal(hash.high, 0x923d482f5b4f3ee1);
    assert_int_equal(hash.low, 0x7c8f79caffc9b57c);
    story_add_newest(&story);
    hash = store_state_hash(story.fixture.store);
    assert_int_equal(hash.high, 0x6751493748ff50cd);
    assert_int_equal(hash.low, 0x87bbaf58cf2b9abb);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flipped_payload_bit_is_named),
        cmocka_unit_test(test_a_flipped_topic_bit_is_named),
        cmocka_unit_test(test_a_flipped_row_stops_apply),
        cmocka_unit_test(test_a_cut_file_is_survived),
        cmocka_unit_test(test_a_file_without_its_header_is_created_again),
        cmocka_unit_test(test_a_file_of_garbage_is_refused),
        cmocka_unit_test(test_every_database_is_verified),
        cmocka_unit_test(test_the_state_of_all_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
