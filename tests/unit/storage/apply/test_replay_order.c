/* Replays that keep an order, told as short stories.
 * Finds a key that is stuck or out of order when its messages are far apart, parked or damaged. */
#include "tests/unit/storage/story.h"

#include "base/bounds.h"
#include "storage/model/feature_level.h"
#include "storage/query/view.h"
#include "storage/repair/repair.h"

static const int same[] = {0, 0, 0};

static void begin(struct story *story, enum ordering ordering)
{
    story_begin(story, ordering, POISON_DEAD_LETTER);
}

/* Publishes a message of the first key, which has this position, and settles it. */
static void settle(struct story *story, uint64_t position, enum delivery_state state)
{
    story_publish(story, same, 1);
    assert_int_equal(story_grant(story, position, position, &position, 1, NULL, 0), 0);
    story_outcome(story, 1500, position, state);
}

static void start_with(struct story *story, uint64_t upto, uint32_t states)
{
    const struct command_replay_start all = {
        .publisher_id = 1, .from = 1, .upto = upto, .detailed = true, .request.states = states};
    command_replay_start_encode(&story->entry, 2000, &all);
    assert_int_equal(story_tell(story).id, 1);
}

static void start(struct story *story, uint64_t upto)
{
    start_with(story, upto, 0);
}

static void step(struct story *story, uint64_t upto, const uint64_t *positions, uint32_t count)
{
    const struct command_replay_step named = {
        .replay_id = 1, .from = 1, .upto = upto, .count = count, .positions = positions};
    command_replay_step_encode(&story->entry, 2000, &named);
    assert_int_equal(story_tell(story).count, count);
}

/* Returns the only retry that may go; 0: none. */
static uint64_t due(struct story *story)
{
    const struct due_range range = {.upto_ms = 9000, .in_order = true};
    struct feed_item *items;
    uint32_t count;
    assert_int_equal(query_due(story_look(story), 1, range, 9, 9999, story_arena(story), &items,
                               &count, &(uint64_t){0}, NULL),
                     0);
    assert_in_range(count, 0, 1);
    return count > 0 ? items[0].position : 0;
}

static void attempt(struct story *story, uint64_t position, enum delivery_state state)
{
    assert_int_equal(due(story), position);
    assert_int_equal(story_intent(story, 3000, position), 1);
    assert_int_equal(due(story), 0);
    story_outcome(story, 3000, position, state);
}

static void test_dead_letters_beyond_every_search_take_turns(void **state)
{
    enum { GAP = BOUND_OPEN_POSITIONS + 10 };
    const uint64_t dead[] = {1, 1 + GAP, 1 + 2 * GAP};
    struct story story;
    (void)state;
    begin(&story, ORDERING_KEY);
    story.options.collapse_seconds = 1; /* That puts all messages into the index of keys. */
    assert_int_equal(story_update(&story, 1000, false), 0);
    for (uint64_t position = 1; position <= dead[2]; position++) {
        settle(&story, position, DELIVERY_RETRYING);
        assert_int_equal(story_intent(&story, 1500, position), 1);
        story_outcome(&story, 1500, position,
                      position % GAP == 1 ? DELIVERY_DEAD : DELIVERY_DELIVERED);
    }
    start(&story, dead[2]);
    step(&story, dead[2], dead, 3);
    for (int i = 0; i < 3; i++) {
        attempt(&story, dead[i], DELIVERY_RETRYING);
        attempt(&story, dead[i], DELIVERY_DELIVERED);
    }
    assert_int_equal(story_publisher(&story).counts.backlog, 0);
    story_end(&story);
}

/* Each row of that index would dirty a page. */
static void test_a_long_replay_adds_two_rows_to_the_index_of_keys(void **state)
{
    enum { COUNT = 50 };
    uint64_t positions[COUNT];
    uint64_t rows;
    struct story story;
    (void)state;
    begin(&story, ORDERING_KEY);
    for (uint64_t i = 0; i < COUNT; i++) {
        positions[i] = i + 1;
        settle(&story, i + 1, DELIVERY_DELIVERED);
    }
    start(&story, COUNT);
    step(&story, COUNT, positions, COUNT);
    for (uint64_t i = 0; i < COUNT; i++)
        attempt(&story, i + 1, DELIVERY_DELIVERED);
    assert_int_equal(
        record_count(&story_look(&story)->transaction, DATABASE_KEY_INDEX, &rows, NULL), 0);
    assert_int_equal(rows, 2);
    story_end(&story);
}

static void test_a_message_that_was_discarded_while_parked_passes_no_other(void **state)
{
    const uint64_t first[] = {1}, parked[] = {2, 3}, last[] = {3};
    struct story story;
    (void)state;
    begin(&story, ORDERING_KEY);
    story_publish(&story, same, 3);
    assert_int_equal(story_grant(&story, 1, 3, first, 1, parked, 2), 0);
    story_outcome(&story, 1500, 1, DELIVERY_DELIVERED);
    assert_int_equal(story_decide(&story, COMMAND_DISCARD, 1600, 3).count, 1);
    start(&story, 3);
    step(&story, 3, last, 1);
    assert_int_equal(due(&story), 0);
    assert_int_equal(story_publisher(&story).counts.parked, 2);
    assert_int_equal(story_unpark(&story, 0, 2, 2, 1, 2), 0);
    story_end(&story);
}

static void test_an_ambiguous_message_of_a_strict_replay_blocks_its_key_later(void **state)
{
    struct story story;
    (void)state;
    begin(&story, ORDERING_STRICT);
    settle(&story, 1, DELIVERY_DELIVERED);
    start(&story, 1);
    step(&story, 1, &(uint64_t){1}, 1);
    attempt(&story, 1, DELIVERY_AMBIGUOUS);
    story.options.ordering = ORDERING_KEY;
    story.options.on_poison = POISON_BLOCK;
    assert_int_equal(story_update(&story, 4000, false), 0);
    story_publish(&story, same, 1);
    assert_int_equal(story_explain(&story, 2, 5000).blocking_position, 1);
    story_end(&story);
}

static void test_a_cancel_leaves_an_ambiguous_message_in_its_place(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        uint32_t level = i < 2 ? FEATURE_LEVEL_LATEST : FEATURE_LEVEL_LATEST - 1;
        struct story story;
        story_begin_at(&story, level, i % 2 ? ORDERING_STRICT : ORDERING_KEY, POISON_BLOCK);
        settle(&story, 1, DELIVERY_AMBIGUOUS);
        story_publish(&story, same, 1);
        start(&story, 1);
        step(&story, 1, &(uint64_t){1}, 1);
        command_id_encode(&story.entry, COMMAND_REPLAY_CANCEL, 2000, 1);
        assert_int_equal(story_tell(&story).count, 1);
        step(&story, 1, &(uint64_t){1}, 1);
        assert_int_equal(story_delivery(&story, 1).state, DELIVERY_AMBIGUOUS);
        assert_int_equal(story_explain(&story, 2, 3000).blocking_position, i < 2 ? 1 : 0);
        assert_int_equal(story_decide(&story, COMMAND_DISCARD, 4000, 1).count, 1);
        assert_int_equal(story_explain(&story, 2, 5000).reason, REASON_QUEUED);
        story_end(&story);
    }
}

static void test_an_empty_step_ends_the_hold_and_takes_it_again(void **state)
{
    const uint64_t next[] = {2};
    struct story story;
    (void)state;
    begin(&story, ORDERING_STRICT);
    settle(&story, 1, DELIVERY_DELIVERED);
    story_publish(&story, same, 1);
    start(&story, 1);
    assert_true(story_explain(&story, 2, 2000).behind_replay);
    step(&story, 0, NULL, 0);
    assert_int_equal(story_explain(&story, 2, 2000).reason, REASON_QUEUED);
    step(&story, 0, NULL, 0);
    assert_int_equal(story_grant(&story, 2, 2, next, 1, NULL, 0), ERR_STALE);
    story_end(&story);
}

static void test_a_repair_leaves_no_key_stuck_whose_first_delivery_is_lost(void **state)
{
    static const enum database harmed[] = {DATABASE_DELIVERY, DATABASE_DELIVERY_STATE,
                                           DATABASE_RETRY_DUE};
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    const uint64_t all[] = {1, 2, 3};
    (void)state;
    for (int strict = 0; strict < 2; strict++) {
        struct story story;
        struct repair_report report;
        struct encoder losses = {0};
        struct error error = {0};
        begin(&story, strict ? ORDERING_STRICT : ORDERING_KEY);
        for (uint64_t position = 1; position <= 3; position++)
            settle(&story, position, DELIVERY_DELIVERED);
        start(&story, 3);
        step(&story, 3, all, 3);
        story_reopen(&story);
        store_close(story.fixture.store);
        story.fixture.store = NULL;
        for (size_t i = 0; i < sizeof harmed / sizeof *harmed; i++)
            assert_true(fixture_damage(&story.fixture, harmed[i], 0, FIXTURE_ONE_BYTE));
        expect_ok(store_repair(story.fixture.directory, &options, &report, &losses, &error),
                  &error);
        encoder_close(&losses);
        fixture_reopen(&story.fixture);
        const struct command_pause resume = {.publisher_id = 1};
        command_pause_encode(&story.entry, 2500, &resume);
        assert_int_equal(story_tell(&story).code, 0);
        for (uint64_t position; (position = due(&story)) != 0;)
            attempt(&story, position, DELIVERY_DELIVERED);
        assert_int_equal(story_delivery(&story, 3).state, DELIVERY_DELIVERED);
        assert_int_equal(story_publisher(&story).counts.retrying, 0);
        story_end(&story);
    }
}

static void test_a_discarded_backlog_passes_nothing_that_was_parked_before_strict(void **state)
{
    static const int keys[] = {0, 0, 1};
    const uint64_t first[] = {1}, parked[] = {2}, last[] = {3};
    struct story story;
    (void)state;
    begin(&story, ORDERING_KEY);
    story_publish(&story, keys, 3);
    assert_int_equal(story_grant(&story, 1, 2, first, 1, parked, 1), 0);
    story_outcome(&story, 1500, 1, DELIVERY_DELIVERED);
    assert_int_equal(story_decide(&story, COMMAND_DISCARD, 1600, 3).count, 1);
    story.options.ordering = ORDERING_STRICT;
    assert_int_equal(story_update(&story, 1700, false), 0);
    start_with(&story, 3, 1u << DELIVERY_DISCARDED);
    step(&story, 3, last, 1);
    assert_int_equal(due(&story), 0);
    assert_int_equal(story_delivery(&story, 3).state, DELIVERY_PENDING);
    assert_int_equal(story_unpark(&story, 0, 2, 2, 1, 2), 0);
    story_end(&story);
}

/* The receiver would otherwise end with the first message, not with the second. */
static void test_a_replay_of_a_discarded_backlog_takes_what_was_delivered_meanwhile(void **state)
{
    const uint64_t first[] = {1}, second[] = {2};
    struct story story;
    struct replay replay;
    struct feed_item *items;
    uint32_t count;
    (void)state;
    begin(&story, ORDERING_KEY);
    settle(&story, 1, DELIVERY_DELIVERED);
    story_publish(&story, same, 2);
    assert_int_equal(story_decide(&story, COMMAND_DISCARD, 1600, 3).count, 1);
    start_with(&story, 3, 1u << DELIVERY_DELIVERED | 1u << DELIVERY_DISCARDED);
    step(&story, 0, NULL, 0); /* It waits for space, and ends its hold. */
    assert_int_equal(story_grant(&story, 2, 2, second, 1, NULL, 0), 0);
    story_outcome(&story, 2000, 2, DELIVERY_DELIVERED);
    step(&story, 0, NULL, 0);
    step(&story, 1, first, 1);
    struct view *view = story_look(&story);
    assert_int_equal(query_replay(view, 1, story_arena(&story), &replay, NULL), 0);
    assert_int_equal(query_replay_feed(view, &replay, replay.cursor, 9, 9999, story_arena(&story),
                                       &items, &count, &(uint64_t){0}, NULL),
                     0);
    assert_int_equal(count, 2);
    assert_int_equal(items[0].position, 2);
    story_end(&story);
}

/* If they took turns, each would cost a read and a commit, and a batch would have one message. */
static void test_all_of_a_replay_is_due_once_the_order_is_removed(void **state)
{
    const struct due_range range = {.upto_ms = 9000};
    const uint64_t all[] = {1, 2, 3, 4};
    (void)state;
    for (int strict = 0; strict < 2; strict++) {
        struct story story;
        struct feed_item *items;
        uint32_t count;
        uint64_t next_ms;
        begin(&story, strict ? ORDERING_STRICT : ORDERING_KEY);
        for (uint64_t position = 1; position <= 4; position++)
            settle(&story, position, DELIVERY_DELIVERED);
        start(&story, 4);
        step(&story, 4, all, 4);
        story.options.ordering = ORDERING_NONE;
        assert_int_equal(story_update(&story, 2500, false), 0);
        for (uint32_t most = 1; most <= 5; most++) {
            assert_int_equal(query_due(story_look(&story), 1, range, most, 9999,
                                       story_arena(&story), &items, &count, &next_ms, NULL),
                             0);
            assert_int_equal(count, most < 4 ? most : 4);
            assert_int_equal(items[count - 1].position, count);
            assert_int_equal(next_ms, most < 4 ? range.upto_ms : 0);
        }
        story_end(&story);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_dead_letters_beyond_every_search_take_turns),
        cmocka_unit_test(test_a_long_replay_adds_two_rows_to_the_index_of_keys),
        cmocka_unit_test(test_a_message_that_was_discarded_while_parked_passes_no_other),
        cmocka_unit_test(test_an_ambiguous_message_of_a_strict_replay_blocks_its_key_later),
        cmocka_unit_test(test_a_cancel_leaves_an_ambiguous_message_in_its_place),
        cmocka_unit_test(test_an_empty_step_ends_the_hold_and_takes_it_again),
        cmocka_unit_test(test_a_repair_leaves_no_key_stuck_whose_first_delivery_is_lost),
        cmocka_unit_test(test_a_discarded_backlog_passes_nothing_that_was_parked_before_strict),
        cmocka_unit_test(test_a_replay_of_a_discarded_backlog_takes_what_was_delivered_meanwhile),
        cmocka_unit_test(test_all_of_a_replay_is_due_once_the_order_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
