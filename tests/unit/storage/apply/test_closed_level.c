/* Below level 14, apply does what 2.0.0 does, and below level 15 what 3.0.0 does. Otherwise the members
 * of a mixed cluster would differ. */
#include "tests/unit/storage/story.h"

#include "storage/query/query_replay.h"
#include "storage/query/view.h"

/* Returns whether a full topic still notes a message as needed, after a replay has held it. */
static bool is_needed_after_a_hold(uint32_t level)
{
    struct story story;
    struct command_topic_update update = {.topic_id = 1, .options = fixture_topic("orders")};
    const struct command_replay_start start = {
        .publisher_id = 1, .from = 1, .upto = 1, .wanted = DELIVERY_DEAD};
    struct key key = key_of_u32(1);
    struct slice content;
    struct topic_row row;
    story_begin_at(&story, level, ORDERING_KEY, POISON_DEAD_LETTER);
    story_publish(&story, &(int){1}, 1);
    assert_int_equal(story_grant(&story, 1, 1, &(uint64_t){1}, 1, NULL, 0), 0);
    story_outcome(&story, 1000, 1, DELIVERY_DEAD);
    update.options.max_backlog_bytes = 200;
    update.options.when_full = WHEN_FULL_FORGET_SETTLED;
    command_topic_update_encode(&story.entry, 1000, &update);
    assert_int_equal(story_tell(&story).code, 0);
    for (int i = 0; i < 20; i++) {
        encode_messages(&story.entry, 1000, 1, 1, "1");
        (void)story_tell(&story);
    }
    command_replay_start_encode(&story.entry, 1000, &start);
    const struct command_replay_step step = {
        .replay_id = (uint32_t)story_tell(&story).id, .from = 1, .upto = 1};
    command_replay_step_encode(&story.entry, 1000, &step);
    assert_int_equal(story_tell(&story).code, 0);
    assert_int_equal(record_get(&story_look(&story)->transaction, DATABASE_TOPIC, key_slice(&key),
                                &content, NULL),
                     0);
    assert_int_equal(topic_row_decode(content, &row), 0);
    story_end(&story);
    return ranges_find(&row.needed, 1) != NULL;
}

static void test_the_end_of_a_hold_lets_a_quota_look_again_only_at_the_new_level(void **)
{
    assert_false(is_needed_after_a_hold(FEATURE_LEVEL_LATEST));
    assert_true(is_needed_after_a_hold(FEATURE_LEVEL_LATEST - 1));
}

static void test_only_a_renewal_shortens_the_overlap_of_an_expiring_token(void **)
{
    struct token rotated = {.expires_ms = 2000}, renewed = rotated;
    token_apply_rotation(&rotated, &(struct command_token_rotate){.until_ms = 3000}, 1000);
    token_apply_rotation(
        &renewed, &(struct command_token_rotate){.until_ms = 3000, .expires_ms = 9000}, 1000);
    assert_int_equal(rotated.old[0].until_ms, 3000);
    assert_int_equal(renewed.old[0].until_ms, 2000);
}

static struct command_result start_replay(struct story *story, struct replay_request request)
{
    command_replay_start_encode(
        &story->entry, 2000,
        &(struct command_replay_start){
            .publisher_id = 1, .upto = UINT64_MAX, .detailed = true, .request = request});
    return story_tell(story);
}

/* Opens four deliveries, stops each in another way, and returns how many have a mark. */
static uint32_t marks_of_stops(uint32_t level)
{
    struct story story;
    uint32_t marks = 0;
    story_begin_at(&story, level, ORDERING_NONE, POISON_DEAD_LETTER);
    story_publish(&story, (const int[]){0, 1, 2, 2}, 4);
    assert_int_equal(story_grant(&story, 1, 3, (const uint64_t[]){1, 2, 3}, 3, NULL, 0), 0);
    story_outcome(&story, 1000, 1, DELIVERY_DELIVERED);
    assert_int_equal(start_replay(&story, (struct replay_request){}).id, 1);
    command_replay_step_encode(
        &story.entry, 2000,
        &(struct command_replay_step){
            .replay_id = 1, .from = 1, .upto = 3, .count = 1, .positions = &(uint64_t){1}});
    assert_int_equal(story_tell(&story).count, 1);
    assert_int_equal(story_intent(&story, 2000, 1), 1);

    command_id_encode(&story.entry, COMMAND_REPLAY_CANCEL, 2000, 1);
    assert_int_equal(story_tell(&story).count, 1);
    assert_int_equal(story_decide(&story, COMMAND_DISCARD, 2000, 2).code,
                     level < FEATURE_LEVEL_STOP ? ERR_BUSY : 0);
    struct replay_request discard = {.action = REPLAY_DISCARD, .key = slice_text("k2")};
    assert_int_equal(start_replay(&story, discard).code, 0);
    assert_int_equal(story_grant(&story, 4, 4, &(uint64_t){4}, 1, NULL, 0), 0);
    for (uint64_t id = 1; id <= 4; id++) {
        const struct delivery delivery = story_delivery(&story, id);
        assert_true(delivery.open);
        marks += delivery.stopped_ms != 0 || delivery.cancelled_id != 0 || delivery.outranks != 0;
    }
    discard.states = 1u << DELIVERY_SCHEDULED;
    assert_int_equal(start_replay(&story, discard).code,
                     level < FEATURE_LEVEL_STOP ? ERR_INVALID : 0);
    story_end(&story);
    return marks;
}

static void test_stops_mark_open_deliveries_only_at_the_new_level(void **)
{
    assert_int_equal(marks_of_stops(FEATURE_LEVEL_STOP), 4);
    assert_int_equal(marks_of_stops(FEATURE_LEVEL_STOP - 1), 0);
}

/* Returns whether an erasure changes the row of a discard that is still selecting. */
static bool is_noted_as_erased(uint32_t level)
{
    struct story story;
    struct replay replay;
    story_begin_at(&story, level, ORDERING_NONE, POISON_DEAD_LETTER);
    story_publish(&story, &(int){1}, 1);
    const struct replay_request discard = {.action = REPLAY_DISCARD, .text = slice_text("Ann")};
    const uint64_t id = start_replay(&story, discard).id;
    command_records_encode(
        &story.entry, COMMAND_ERASE, 2000,
        &(struct command_records){
            .topic_id = 1, .kind = RECORDS_REPLAY_TEXTS, .count = 1, .ids = &id});
    (void)story_tell(&story);
    assert_int_equal(query_replay(story_look(&story), 1, story_arena(&story), &replay, NULL), 0);
    story_end(&story);
    return replay.request.is_erased;
}

static void test_an_erasure_is_noted_in_a_replay_only_at_the_new_level(void **)
{
    assert_true(is_noted_as_erased(FEATURE_LEVEL_ERASED_SELECTORS));
    assert_false(is_noted_as_erased(FEATURE_LEVEL_ERASED_SELECTORS - 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_end_of_a_hold_lets_a_quota_look_again_only_at_the_new_level),
        cmocka_unit_test(test_only_a_renewal_shortens_the_overlap_of_an_expiring_token),
        cmocka_unit_test(test_stops_mark_open_deliveries_only_at_the_new_level),
        cmocka_unit_test(test_an_erasure_is_noted_in_a_replay_only_at_the_new_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
