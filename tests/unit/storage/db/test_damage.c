/* Bits that flip and files that are cut: found, and named.
 * Finds corruption that is used as if it were intact or that stops apply, and a record with a valid
 * checksum that cannot be decoded. */
#include "tests/unit/storage/story.h"

#include "storage/apply/machine.h"
#include "storage/apply/scrub.h"
#include "storage/copy/copy.h"

#include <fcntl.h>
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

/* The length of a key stands in LMDB's page, before the key. */
static void test_a_key_that_is_too_long_is_not_copied(void **state)
{
    static const uint8_t stored[] = {8, 0, 0, 0, 0, 0, 0, 0, 0, 1, 5, 0, 0, 0};
    struct fixture fixture;
    struct error error = {0};
    struct scrub scrub = {0};
    (void)state;
    fill(&fixture);
    store_close(fixture.store);
    fixture.store = NULL;
    fixture_flip(&fixture, slice_of(stored, sizeof stored), 1);
    expect_ok(try_open(&fixture, &error), &error);
    assert_int_equal(scrub_step(fixture.store, &scrub, UINT32_MAX, &error), ERR_CORRUPT);
    assert_true(store_damage(fixture.store, NULL));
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

/* Makes a closed store with something in every database. */
static void fill_all(struct story *story)
{
    struct command_circuit circuit = {.publisher_id = 1, .circuit = {.state = CIRCUIT_OPEN}};
    story_begin_all(story, FEATURE_LEVEL_FIRST); /* Only that level fills the oldest databases. */
    story_add_newest(story);
    story_add_link(story);
    story_add_former(story);
    story_add_tombstone(story);
    story_add_blocks(story);
    encode_level(&story->entry, FEATURE_LEVEL_KNOWN);
    assert_int_equal(story_tell(story).code, 0);
    command_circuit_encode(&story->entry, 2000, &circuit);
    assert_int_equal(story_tell(story).code, 0);
    story_add_hint(story);
    view_end(story->view);
    story->view = NULL;
    store_close(story->fixture.store);
    story->fixture.store = NULL;
}

static void test_every_database_is_verified(void **state)
{
    (void)state;
    for (int i = 0; i < DATABASE_COUNT; i++) {
        struct story story;
        struct error error = {0};
        char words[40];
        fill_all(&story);
        assert_true(fixture_damage(&story.fixture, (enum database)i, 0, FIXTURE_ONE_BIT));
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

/* Applies and commits what was encoded; a command may be refused. */
static void tell_anyway(struct story *story)
{
    uint32_t count;
    fixture_apply(&story->fixture, &story->entry, &count);
    fixture_commit(&story->fixture);
}

/* Settles and removes everything, by each way that there is. */
static void remove_all(struct story *story)
{
    const uint64_t late_ms = UINT64_C(1000) * 24 * 3600 * 1000;
    const struct idempotency request = fixture_request("another", "body");
    const struct command_expire expire = {.topic_id = 1, .upto = 99, .cutoff_ms = late_ms / 2};
    const struct command_topic_delete deletion = {.topic_id = 1};
    encode_outcome(&story->entry, 3000, 1, 4, DELIVERY_DELIVERED, 200, 0);
    tell_anyway(story);
    encode_messages_once(&story->entry, late_ms, &request, 1, 1, "{}");
    command_expire_encode(&story->entry, late_ms, &expire);
    tell_anyway(story);
    command_id_encode(&story->entry, COMMAND_PUBLISHER_DELETE, late_ms, 1);
    command_expire_encode(&story->entry, late_ms, &expire);
    tell_anyway(story);
    command_topic_delete_encode(&story->entry, late_ms, &deletion);
    for (uint32_t id = 1; id <= 3; id++) {
        command_purge_encode(&story->entry, late_ms, id, 1000);
        for (int step = 0; step < 3; step++)
            command_topic_purge_encode(&story->entry, late_ms, id, 1000);
    }
    tell_anyway(story);
}

static int write_to_loader(void *loader, struct slice bytes, struct error *error)
{
    return copy_loader_take(loader, bytes, error);
}

/* Returns the result of copying the store; `backup`: for a backup, else for a member. */
static int try_copy(struct story *story, bool backup, uint64_t *ret_unreadable)
{
    struct error error = {0};
    struct copy_loader *loader;
    struct view *view = story_look(story);
    expect_ok(copy_loader_new(NULL, 0, &loader, &error), &error);
    int rc = backup ? copy_send_backup(view, 1, (struct backup_options){.incomplete = true},
                                       write_to_loader, loader, &error)
                    : copy_send(view, 1, slice_of(NULL, 0), write_to_loader, loader, &error);
    if (rc == 0)
        rc = copy_loader_finish(loader, &error);
    const struct copy_salvage *salvage = copy_loader_salvage(loader);
    *ret_unreadable = salvage == NULL ? 0 : salvage->unreadable;
    copy_loader_free(loader);
    return rc;
}

static bool is_needed_to_open(enum database database)
{
    return database == DATABASE_META || database == DATABASE_GLOBAL || database == DATABASE_TOPIC ||
           database == DATABASE_PUBLISHER || database == DATABASE_PROGRESS ||
           database == DATABASE_TOKEN;
}

/* Calls the function for each record in turn, with an open store in which that one is damaged. */
static void with_each_damaged(void (*check)(struct story *story))
{
    for (int i = 0; i < DATABASE_COUNT; i++) {
        bool exists = !is_needed_to_open((enum database)i);
        for (unsigned number = 0; exists; number++) {
            struct story story;
            struct error error = {0};
            fill_all(&story);
            exists = fixture_damage(&story.fixture, (enum database)i, number, FIXTURE_ONE_BIT);
            expect_ok(try_open(&story.fixture, &error), &error);
            if (exists)
                check(&story);
            view_end(story.view);
            encoder_close(&story.entry);
            fixture_close(&story.fixture);
        }
    }
}

static void test_deleting_a_damaged_record_never_stops_apply(void **state)
{
    (void)state;
    with_each_damaged(remove_all);
}

static void check_backups(struct story *story)
{
    uint64_t unreadable;
    struct error found;
    if (store_damage(story->fixture.store, &found)) /* A start reads the newest keys. */
        assert_non_null(strstr(found.text, "database idem_"));
    assert_int_equal(try_copy(story, true, &unreadable), ERR_CORRUPT);
    assert_true(store_damage(story->fixture.store, NULL));
    store_set_last_copy(story->fixture.store, true);
    assert_int_equal(try_copy(story, false, &unreadable), ERR_CORRUPT);
    if (store_damage_is_urgent(story->fixture.store)) {
        assert_int_equal(try_copy(story, true, &unreadable), ERR_CORRUPT);
        return;
    }
    assert_int_equal(try_copy(story, true, &unreadable), 0);
    assert_true(unreadable > 0);
    remove_all(story);
    assert_int_equal(try_copy(story, true, &unreadable), 0);
}

static void test_only_the_last_copy_is_backed_up_without_a_damaged_message(void **state)
{
    (void)state;
    with_each_damaged(check_backups);
}

/* Every checksum holds, as after a fault of the program that wrote the record. */
static void test_a_record_that_cannot_be_decoded_is_found(void **state)
{
    static const enum database databases[] = {
        DATABASE_MESSAGE,  DATABASE_CHUNK,    DATABASE_GONE,        DATABASE_LOG,
        DATABASE_OUT,      DATABASE_DELIVERY, DATABASE_IDEMPOTENCY, DATABASE_BLOCKED,
        DATABASE_RELEASED, DATABASE_REPLAY,   DATABASE_TOKEN,       DATABASE_AUDIT,
        DATABASE_FAILURE,  DATABASE_HISTORY,  DATABASE_SETTLED,     DATABASE_LINK,
        DATABASE_THIN,     DATABASE_PACKING};
    (void)state;
    for (size_t i = 0; i < sizeof databases / sizeof *databases; i++) {
        struct story story;
        struct error error = {0};
        struct cursor cursor;
        struct verify_report report;
        struct scrub scrub = {0};
        struct key key = {0};
        uint64_t unreadable;
        fill_all(&story);
        expect_ok(try_open(&story.fixture, &error), &error);
        struct store *store = story.fixture.store;
        expect_ok(machine_begin(store, &error), &error);
        expect_ok(
            cursor_open_at(&store->transaction, databases[i], key_slice(&key), &cursor, &error),
            &error);
        memcpy(key.bytes, cursor.key.data, cursor.key.length);
        key.length = cursor.key.length;
        cursor_close(&cursor);
        expect_ok(record_put(&store->transaction, databases[i], key_slice(&key), slice_text("??"),
                             &error),
                  &error);
        store->hash = store->transaction.hash;
        int rc = verify_all(story_look(&story), &report, &error);
        assert_true(rc == ERR_CORRUPT || rc == ERR_VERSION);
        assert_int_equal(scrub_step(store, &scrub, UINT32_MAX, &error), ERR_CORRUPT);
        assert_int_equal(try_copy(&story, true, &unreadable), 0);
        assert_true(unreadable > 0);
        /* The other members have the same record. */
        assert_false(store_damage(store, NULL));
        view_end(story.view);
        encoder_close(&story.entry);
        fixture_close(&story.fixture);
    }
}

/* The formats of all rows, and what apply makes of a history that has them. */
static void test_the_state_of_all_is_frozen(void **state)
{
    struct story story;
    (void)state;
    story_begin_all(&story, FEATURE_LEVEL_FIRST);
    struct state_hash hash = store_state_hash(story.fixture.store);
    assert_int_equal(hash.high, 0x923d482f5b4f3ee1);
    assert_int_equal(hash.low, 0x7c8f79caffc9b57c);
    story_add_newest(&story);
    hash = store_state_hash(story.fixture.store);
    assert_int_equal(hash.high, 0x6751493748ff50cd);
    assert_int_equal(hash.low, 0x87bbaf58cf2b9abb);
    command_level_encode(&story.entry, 2000,
                         &(struct command_level){FEATURE_LEVEL_JOINED, slice_text("0")});
    story_tell(&story);
    story_publish(&story, (const int[]){-1, -1}, 2);
    hash = store_state_hash(story.fixture.store);
    assert_int_equal(hash.high, 0x7f08f957b258b76b);
    assert_int_equal(hash.low, 0xa89972e79519df51);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flipped_payload_bit_is_named),
        cmocka_unit_test(test_a_flipped_topic_bit_is_named),
        cmocka_unit_test(test_a_flipped_row_stops_apply),
        cmocka_unit_test(test_a_key_that_is_too_long_is_not_copied),
        cmocka_unit_test(test_a_cut_file_is_survived),
        cmocka_unit_test(test_a_file_without_its_header_is_created_again),
        cmocka_unit_test(test_a_file_of_garbage_is_refused),
        cmocka_unit_test(test_every_database_is_verified),
        cmocka_unit_test(test_deleting_a_damaged_record_never_stops_apply),
        cmocka_unit_test(test_only_the_last_copy_is_backed_up_without_a_damaged_message),
        cmocka_unit_test(test_a_record_that_cannot_be_decoded_is_found),
        cmocka_unit_test(test_the_state_of_all_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
