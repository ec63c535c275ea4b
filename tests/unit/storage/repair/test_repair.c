/* Random histories, in whose stores a record of each database in turn is damaged and repaired.
 * Finds a repair that loses a delivery, changes an intact store or disables authentication. */
#include "tests/unit/storage/trial.h"

#include "storage/model/feature_level.h"
#include "storage/query/view.h"
#include "storage/repair/repair.h"
#include "storage/tables/delivery_row.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { HISTORIES = 3, STEPS = 300 }; /* The last one has blocks and collapse_seconds. */

static struct view *look(struct fixture *fixture)
{
    struct error error = {0};
    struct view *view;
    expect_ok(view_begin(fixture->store, &view, &error), &error);
    return view;
}

static void close_store(struct fixture *fixture)
{
    store_close(fixture->store);
    fixture->store = NULL;
}

/* Closes the store, and harms a random record. Returns false if the database is empty. */
static bool harm(struct trial *trial, enum database database, enum fixture_harm how)
{
    struct view *view = look(&trial->first);
    uint64_t count = 0;
    assert_int_equal(record_count(&view->transaction, database, &count, NULL), 0);
    view_end(view);
    if (count == 0)
        return false;
    close_store(&trial->first);
    return fixture_damage(&trial->first, database, trial_below(trial, (uint32_t)count), how);
}

static struct repair_report repair(struct fixture *fixture)
{
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct error error = {0};
    struct repair_report report;
    struct encoder losses = {0};
    close_store(fixture);
    expect_ok(store_repair(fixture->directory, &options, &report, &losses, &error), &error);
    assert_true(report.deleted == 0 || losses.length > 0);
    encoder_close(&losses);
    fixture_reopen(fixture);
    return report;
}

static void expect_sound(struct fixture *fixture)
{
    struct error error = {0};
    struct verify_report report;
    struct view *view = look(fixture);
    expect_ok(verify_all(view, &report, &error), &error);
    view_end(view);
}

static void expect_as_modelled(struct trial *trial, enum database database)
{
    char words[200];
    struct view *view = look(&trial->first);
    if (!naive_equals(trial->naive, view, &trial->first.arena, true, &trial->random, words,
                      sizeof words))
        fail_msg("database %s: %s", database_name(database), words);
    view_end(view);
    expect_sound(&trial->first);
}

static void expect_hash(struct fixture *fixture, struct state_hash hash, enum database database)
{
    if (!state_hash_equal(store_state_hash(fixture->store), hash))
        fail_msg("database %s: the repaired state is another one", database_name(database));
}

/* Calls the function at the end of each history. */
static void with_histories_of(uint64_t seed, void (*check)(struct trial *trial))
{
    struct trial *trial = memory_new(sizeof *trial);
    char words[200];
    for (uint64_t history = 0; history < HISTORIES; history++) {
        trial_open(trial, seed + history, TWIST_NONE);
        trial->packs = history == HISTORIES - 1;
        trial->collapses = trial->packs;
        trial->level = trial->packs ? FEATURE_LEVEL_KNOWN : 0;
        for (uint32_t i = 1; i <= STEPS; i++)
            if (!trial_step(trial, false, words, sizeof words))
                fail_msg("step %u: %s", i, words);
        check(trial);
        trial_close(trial);
    }
    free(trial);
}

static void with_histories(void (*check)(struct trial *trial))
{
    with_histories_of(random_seed(38), check);
}

/* ---- Nothing is lost ---- */

static void repair_each_bit(struct trial *trial)
{
    struct state_hash hash = store_state_hash(trial->first.store);
    for (int i = 0; i < DATABASE_COUNT; i++) {
        if (!harm(trial, (enum database)i, FIXTURE_ONE_BIT))
            continue;
        struct repair_report report = repair(&trial->first);
        assert_int_equal(report.corrected, 1);
        assert_int_equal(report.deleted, 0);
        expect_hash(&trial->first, hash, (enum database)i);
    }
}

static void test_one_wrong_bit_is_corrected(void **state)
{
    (void)state;
    with_histories(repair_each_bit);
}

/* This history ends before a deleted publisher is purged, one of whose deliveries has DUE_BEHIND. */
static void test_the_rows_of_a_deleted_publisher_stay_for_its_purge(void **state)
{
    (void)state;
    with_histories_of(135248077, repair_each_bit);
}

/* A lifted cancellation is kept in an index, and no other record tells of it. */
static uint32_t lifted_cancellations(struct fixture *fixture)
{
    struct view *view = look(fixture);
    struct cursor cursor = {0};
    uint32_t count = 0;
    struct key first = key_of_u32(0);
    int rc = cursor_open_at(&view->transaction, DATABASE_DELIVERY_STATE, key_slice(&first), &cursor,
                            NULL);
    for (; rc == 0; rc = cursor_next(&cursor, NULL))
        count += cursor.key.data[sizeof(uint32_t)] == DELIVERY_PENDING;
    assert_int_equal(rc, ERR_END);
    cursor_close(&cursor);
    view_end(view);
    return count;
}

static void repair_each_index(struct trial *trial)
{
    trial_purge(trial); /* The indexes of what was deleted are not derived again. */
    uint32_t lifted = lifted_cancellations(&trial->first);
    for (enum database i = 0; i < DATABASE_COUNT; i++) {
        struct state_hash hash = store_state_hash(trial->first.store);
        if (!damage_is_derived(i) || !harm(trial, i, FIXTURE_ONE_BYTE))
            continue;
        assert_int_equal(repair(&trial->first).deleted, 1);
        if (i == DATABASE_DELIVERY_STATE && lifted_cancellations(&trial->first) + 1 == lifted) {
            expect_sound(&trial->first);
            return;
        }
        /* These runs come back in other pieces, and `kidx` with all messages that have a key.
         * `spos` comes back without the former due time of a cancelled message. */
        if (i == DATABASE_LOG || i == DATABASE_GONE || i == DATABASE_KEY_INDEX ||
            i == DATABASE_RELEASED)
            expect_as_modelled(trial, i);
        else
            expect_hash(&trial->first, hash, i);
    }
}

static void test_an_index_is_derived_again(void **state)
{
    (void)state;
    with_histories(repair_each_index);
}

/* Sets the depth of the database's tree to 0, in every version of the list of databases. */
static void cut_off(struct fixture *fixture, enum database database)
{
    enum { DEPTH_AT = 6 };
    char path[256];
    uint8_t node[64] = {48, 0, 0, 0, 2, 0, (uint8_t)strlen(database_name(database)), 0};
    size_t length = 8 + (size_t)node[6];
    memcpy(node + 8, database_name(database), node[6]);
    close_store(fixture);
    snprintf(path, sizeof path, "%s/data.mdb", fixture->directory);
    int file = open(path, O_RDWR);
    size_t size = (size_t)lseek(file, 0, SEEK_END);
    uint8_t *map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    assert_ptr_not_equal(map, MAP_FAILED);
    for (uint8_t *at = map; (at = memmem(at, size - (size_t)(at - map), node, length)) != NULL;) {
        at += length;
        at[DEPTH_AT] = 0;
    }
    munmap(map, size);
    close(file);
}

static void lose_each_index(struct trial *trial)
{
    uint64_t deleted = 0;
    trial_purge(trial);
    bool has_lifted = lifted_cancellations(&trial->first) > 0;
    for (enum database i = 0; i < DATABASE_COUNT; i++) {
        if (!damage_is_derived(i) || (i == DATABASE_DELIVERY_STATE && has_lifted))
            continue;
        cut_off(&trial->first, i);
        deleted += repair(&trial->first).deleted;
        expect_as_modelled(trial, i);
    }
    assert_true(deleted > 0);
}

static void test_an_index_that_cannot_be_reached_is_derived_again(void **)
{
    with_histories(lose_each_index);
}

/* ---- Something is lost ---- */

static bool is_unsettled(enum delivery_state state)
{
    return state != DELIVERY_DELIVERED && state != DELIVERY_DISCARDED && state != DELIVERY_FILTERED;
}

/* A repair applies the present filter to all that has no result yet, even if it was in flight. */
static bool awaits_exclusion(const struct trial *trial, const struct message *message,
                             const struct delivery *delivery)
{
    bool is_unanswered = delivery->open && delivery->history_count == 0;
    return (delivery->state == DELIVERY_PENDING || is_unanswered) &&
           !filter_match(trial->naive->publishers[delivery->publisher_id].filter,
                         message->attributes, message->payload);
}

/* Lists message and publisher of each delivery that is not settled, ascending. */
static void list_unsettled(struct trial *trial, bool with_excluded, struct encoder *list)
{
    struct view *view = look(&trial->first);
    for (uint64_t id = 1; id <= trial->naive->sequence; id++) {
        struct error error = {0};
        struct message_view message;
        int rc = query_message(view, id, &trial->first.arena, &message, &error);
        if (rc == ERR_NOT_FOUND)
            continue;
        expect_ok(rc, &error);
        for (uint32_t i = 0; i < message.delivery_count; i++)
            if (is_unsettled(message.deliveries[i].state) &&
                (with_excluded ||
                 !awaits_exclusion(trial, &message.message, &message.deliveries[i])))
                encoder_u64(list, id << 32 | message.deliveries[i].publisher_id);
        arena_close(&trial->first.arena);
    }
    view_end(view);
}

/* Returns whether all of the first list are in the second. */
static bool all_stay(const struct encoder *before, const struct encoder *after)
{
    size_t at = 0;
    for (size_t i = 0; i < before->length; i += 8) {
        while (at < after->length && get_u64(after->data + at) < get_u64(before->data + i))
            at += 8;
        if (at == after->length || get_u64(after->data + at) != get_u64(before->data + i))
            return false;
    }
    return true;
}

/* Expects that each running replay waits only for deliveries that will tell it their result. */
static void expect_replays_to_end(struct trial *trial)
{
    struct view *view = look(&trial->first);
    struct replay *replays;
    uint32_t count;
    assert_int_equal(
        query_replays(view, false, 0, NAIVE_REPLAYS, &trial->first.arena, &replays, &count, NULL),
        0);
    for (const struct replay *job = replays; job < replays + count; job++) {
        uint64_t waiting = 0;
        struct delivery_row row;
        for (uint64_t position = job->from; position <= job->upto; position++)
            waiting += delivery_row_get(&view->transaction, job->publisher_id, position, &row,
                                        NULL) == 0 &&
                       row.state == DELIVERY_RETRYING && row.replay_id == job->id;
        if (job->state == REPLAY_RUNNING && trial->naive->publishers[job->publisher_id].exists)
            assert_true(job->matched - job->done <= waiting);
    }
    view_end(view);
}

static void lose_many_rows(struct trial *trial)
{
    for (int i = 0; i < 40 && harm(trial, DATABASE_DELIVERY, FIXTURE_ONE_BYTE); i++) {
        repair(&trial->first);
        expect_replays_to_end(trial);
    }
}

static void test_every_replay_ends_after_a_repair(void **)
{
    with_histories(lose_many_rows);
    with_histories_of(135248077, lose_many_rows);
}

static void lose_each(struct trial *trial)
{
    for (int i = 0; i < 2 * DATABASE_COUNT; i++) {
        enum database database = (enum database)(i % DATABASE_COUNT);
        struct encoder before = {0};
        struct encoder after = {0};
        if (!damage_is_repairable(database) || damage_is_in_message(database))
            continue;
        list_unsettled(trial, false, &before);
        if (harm(trial, database, FIXTURE_ONE_BYTE))
            assert_int_equal(repair(&trial->first).deleted, 1);
        list_unsettled(trial, true, &after);
        if (!all_stay(&before, &after))
            fail_msg("database %s: a delivery is lost", database_name(database));
        expect_sound(&trial->first);
        struct state_hash hash = store_state_hash(trial->first.store);
        repair(&trial->first);
        expect_hash(&trial->first, hash, database);
        encoder_close(&before);
        encoder_close(&after);
    }
}

static void test_no_delivery_is_lost_with_another_record(void **state)
{
    (void)state;
    with_histories(lose_each);
}

/* Opens three messages of a strict order that blocks, and lets the first one fail. */
static void open_behind_failure(struct fixture *fixture, enum batch_format batch, bool had_batch)
{
    static const uint64_t open[] = {1, 2, 3};
    const struct topic_options topic = fixture_topic("orders");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://a/")};
    struct encoder entry = {0};
    uint32_t count;
    create.options.ordering = ORDERING_STRICT;
    create.options.on_poison = POISON_BLOCK;
    create.options.batch = batch;
    create.options.had_batch = had_batch;
    command_topic_create_encode(&entry, 1000, &topic);
    command_publisher_create_encode(&entry, 1000, &create);
    encode_messages(&entry, 2000, 1, 3, "{}");
    fixture_apply(fixture, &entry, &count);
    encode_grant(&entry, 2000, 1, 1, 3, 3, open, 3);
    assert_int_equal(fixture_apply_one(fixture, &entry).code, 0);
    encode_outcome(&entry, 2000, 1, 1, DELIVERY_RETRYING, 500, 9000);
    assert_int_equal(fixture_apply_one(fixture, &entry).count, 1);
    fixture_commit(fixture);
    encoder_close(&entry);
}

/* Only a batch can be open there, also if the option has just been removed. */
static void test_a_batch_behind_a_blocking_message_is_flagged_when_progress_is_lost(void **state)
{
    (void)state;
    for (int is_removed = 0; is_removed <= 1; is_removed++) {
        struct fixture fixture;
        fixture_open(&fixture);
        open_behind_failure(&fixture, is_removed ? BATCH_NONE : BATCH_ARRAY, is_removed);
        close_store(&fixture);
        assert_true(fixture_damage(&fixture, DATABASE_PROGRESS, 0, FIXTURE_ONE_BYTE));
        assert_int_equal(repair(&fixture).deleted, 1);
        struct view *view = look(&fixture);
        for (uint64_t id = 2; id <= 3; id++) {
            struct message_view message;
            assert_int_equal(query_message(view, id, &fixture.arena, &message, NULL), 0);
            assert_int_equal(message.deliveries[0].state, DELIVERY_RETRYING);
            assert_true(message.deliveries[0].maybe_duplicate && message.deliveries[0].ordered);
        }
        view_end(view);
        expect_sound(&fixture);
        fixture_close(&fixture);
    }
}

static uint32_t noticed;

/* The repair is switched off: the record is only deleted. */
static void only_delete(struct trial *trial)
{
    struct encoder before = {0};
    struct encoder after = {0};
    list_unsettled(trial, false, &before);
    while (harm(trial, DATABASE_DELIVERY, FIXTURE_REMOVAL))
        fixture_reopen(&trial->first);
    list_unsettled(trial, true, &after);
    noticed += !all_stay(&before, &after);
    repair(&trial->first);
    after.length = 0;
    list_unsettled(trial, true, &after);
    assert_true(all_stay(&before, &after));
    encoder_close(&before);
    encoder_close(&after);
}

static void test_deliveries_are_lost_without_the_repair(void **state)
{
    (void)state;
    with_histories(only_delete);
    assert_true(noticed > 0);
}

static void test_a_store_without_its_identity_stays_as_it_is(void **state)
{
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct fixture fixture;
    struct error error = {0};
    struct repair_report report;
    (void)state;
    fixture_open(&fixture);
    close_store(&fixture);
    assert_true(fixture_damage(&fixture, DATABASE_GLOBAL, 0, FIXTURE_ONE_BYTE));
    assert_int_equal(
        store_repair(fixture.directory, &options, &report, &(struct encoder){0}, &error),
        ERR_CORRUPT);
    assert_non_null(strstr(error.text, "database global"));
    assert_true(fixture_damage(&fixture, DATABASE_GLOBAL, 0, FIXTURE_ONE_BYTE));
    fixture_reopen(&fixture);
    expect_sound(&fixture);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_wrong_bit_is_corrected),
        cmocka_unit_test(test_the_rows_of_a_deleted_publisher_stay_for_its_purge),
        cmocka_unit_test(test_an_index_is_derived_again),
        cmocka_unit_test(test_an_index_that_cannot_be_reached_is_derived_again),
        cmocka_unit_test(test_every_replay_ends_after_a_repair),
        cmocka_unit_test(test_no_delivery_is_lost_with_another_record),
        cmocka_unit_test(test_a_batch_behind_a_blocking_message_is_flagged_when_progress_is_lost),
        cmocka_unit_test(test_deliveries_are_lost_without_the_repair),
        cmocka_unit_test(test_a_store_without_its_identity_stays_as_it_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
