/* Below level 14, apply does what 2.0.0 does. Otherwise the members of a mixed cluster would differ. */
#include "tests/unit/storage/story.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_end_of_a_hold_lets_a_quota_look_again_only_at_the_new_level),
        cmocka_unit_test(test_only_a_renewal_shortens_the_overlap_of_an_expiring_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
