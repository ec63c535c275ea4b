/* The index of keys that collapse_seconds needs: when messages enter it, and that it survives
 * changes of the option, damage and a repair. */
#include "tests/unit/storage/story.h"

#include "storage/apply/scrub.h"
#include "storage/model/feature_level.h"
#include "storage/query/successors.h"
#include "storage/query/view.h"
#include "storage/repair/repair.h"

static const int same_key[] = {0, 0, 0};

static void begin(struct story *story)
{
    story_begin(story, ORDERING_KEY, POISON_DEAD_LETTER);
}

static void set_option(struct story *story, uint32_t seconds)
{
    story->options.collapse_seconds = seconds;
    assert_int_equal(story_update(story, 1000, false), 0);
}

/* Returns how many steps it took. */
static uint32_t index_backlog(struct story *story)
{
    for (uint32_t steps = 1;; steps++) {
        command_id_encode(&story->entry, COMMAND_INDEX_KEYS, 1000, 1);
        struct command_result result = story_tell(story);
        assert_int_equal(result.code, 0);
        if (result.count == 0)
            return steps;
    }
}

static uint64_t rows(struct story *story)
{
    uint64_t count;
    assert_int_equal(
        record_count(&story_look(story)->transaction, DATABASE_KEY_INDEX, &count, NULL), 0);
    return count;
}

static uint64_t successor_of(struct story *story, uint64_t position)
{
    struct successors *successors;
    struct view *view = story_look(story);
    assert_int_equal(successors_open(view, 1, UINT64_MAX, story_arena(story), &successors, NULL),
                     0);
    uint64_t id = successors_find(successors, position, fixture_key_text(0));
    successors_close(successors);
    return id;
}

static void test_only_a_topic_with_the_option_indexes_its_messages(void **state)
{
    struct story story;
    (void)state;
    begin(&story);
    story_publish(&story, same_key, 3);
    assert_int_equal(rows(&story), 0);
    set_option(&story, 5);
    story_publish(&story, (const int[]){0, -1}, 2);
    assert_int_equal(rows(&story), 1);
    assert_int_equal(index_backlog(&story), 1);
    assert_int_equal(rows(&story), 4);
    set_option(&story, 0);
    story_publish(&story, same_key, 3);
    assert_int_equal(rows(&story), 4);
    story_end(&story);
}

static void test_a_long_backlog_is_indexed_in_bounded_steps(void **state)
{
    enum { COMMANDS = 100, EACH = 50 };
    static const int keys[EACH];
    struct story story;
    (void)state;
    begin(&story);
    for (int i = 0; i < COMMANDS; i++)
        story_publish(&story, keys, EACH);
    set_option(&story, 5);
    assert_in_range(index_backlog(&story), 4, 6);
    assert_int_equal(rows(&story), COMMANDS * EACH);
    assert_int_equal(successor_of(&story, 1), COMMANDS * EACH);
    story_end(&story);
}

/* The store writes an entry's messages only at its end. */
static void
test_a_message_that_is_parked_in_the_entry_that_removes_the_option_is_indexed(void **state)
{
    const uint64_t key = fixture_key(0);
    struct story story;
    uint32_t count;
    (void)state;
    begin(&story);
    set_option(&story, 5);
    story_publish(&story, same_key, 1);
    assert_int_equal(story_grant(&story, 1, 1, &(uint64_t){1}, 1, NULL, 0), 0);
    story_outcome(&story, 1000, 1, DELIVERY_RETRYING);
    size_t begun = command_messages_begin(&story.entry, 1000, 1);
    message_encode(
        &story.entry,
        &(struct message){.topic_id = 1, .key = fixture_key_text(0), .payload = slice_text("1")});
    command_end(&story.entry, begun);
    command_grant_encode(&story.entry, 1000,
                         &(struct command_grant){.publisher_id = 1,
                                                 .from = 2,
                                                 .upto = 2,
                                                 .examined = 1,
                                                 .parked_count = 1,
                                                 .parked = &(uint64_t){2},
                                                 .parked_keys = &key});
    story.options.collapse_seconds = 0;
    command_publisher_update_encode(
        &story.entry, 1000,
        &(struct command_publisher_update){.publisher_id = 1, .options = story.options});
    const struct command_result *results = fixture_apply(&story.fixture, &story.entry, &count);
    assert_true(count == 3 && results[1].code == 0 && results[2].code == 0);
    assert_int_equal(rows(&story), 2);
    story_end(&story);
}

static void damage(struct story *story, enum database database, uint32_t record)
{
    fixture_commit(&story->fixture);
    view_end(story->view);
    story->view = NULL;
    store_close(story->fixture.store);
    story->fixture.store = NULL;
    assert_true(fixture_damage(&story->fixture, database, record, FIXTURE_ONE_BYTE));
}

static void repair(struct story *story)
{
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct error error = {0};
    struct repair_report report;
    struct encoder losses = {0};
    expect_ok(store_repair(story->fixture.directory, &options, &report, &losses, &error), &error);
    assert_int_equal(report.deleted, 1);
    encoder_close(&losses);
    fixture_reopen(&story->fixture);
}

static void test_a_damaged_row_supersedes_nothing_until_it_is_repaired(void **state)
{
    struct story story;
    struct error error = {0};
    (void)state;
    begin(&story);
    set_option(&story, 5);
    story_publish(&story, same_key, 3);
    damage(&story, DATABASE_KEY_INDEX, 2);
    fixture_reopen(&story.fixture);
    assert_int_equal(scrub_step(story.fixture.store, &(struct scrub){0}, 1 << 30, &error),
                     ERR_CORRUPT);
    assert_non_null(strstr(error.text, "database kidx"));
    assert_int_equal(successor_of(&story, 1), 0);
    view_end(story.view);
    story.view = NULL;
    store_close(story.fixture.store);
    story.fixture.store = NULL;
    repair(&story);
    assert_int_equal(successor_of(&story, 1), 3);
    story_end(&story);
}

static void test_a_topic_whose_row_is_lost_goes_on_indexing(void **state)
{
    struct story story;
    (void)state;
    begin(&story);
    set_option(&story, 5);
    damage(&story, DATABASE_TOPIC, 0);
    repair(&story);
    story_publish(&story, same_key, 3);
    assert_int_equal(successor_of(&story, 1), 3);
    story_end(&story);
}

static void test_keys_from_is_frozen(void **state)
{
    /* The count of publishers has the bit that announces the field. */
    static const char end[] = "\2\0\0\x20\x09\0\0\0\0\0\0\0";
    struct encoder out = {0};
    struct topic_row row = {.publishers = 2, .keys_from = 9};
    (void)state;
    topic_row_encode(&out, &row);
    assert_memory_equal(out.data + out.length - (sizeof end - 1), end, sizeof end - 1);
    assert_int_equal(topic_row_decode(encoder_slice(&out), &row), 0);
    assert_true(row.publishers == 2 && row.keys_from == 9);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_topic_with_the_option_indexes_its_messages),
        cmocka_unit_test(test_a_long_backlog_is_indexed_in_bounded_steps),
        cmocka_unit_test(
            test_a_message_that_is_parked_in_the_entry_that_removes_the_option_is_indexed),
        cmocka_unit_test(test_a_damaged_row_supersedes_nothing_until_it_is_repaired),
        cmocka_unit_test(test_a_topic_whose_row_is_lost_goes_on_indexing),
        cmocka_unit_test(test_keys_from_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
