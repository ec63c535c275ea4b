/* What a new order does to waiting retries: in bounded steps, and only from its feature level on. */
#include "tests/unit/storage/story.h"

#include "storage/apply/apply_reorder.h"
#include "storage/db/schema.h"
#include "storage/model/feature_level.h"
#include "storage/tables/progress.h"

enum { RETRIES = 2 * REORDER_CHANGES_MAX + 1 };

/* Lets messages of three keys fail without an order, and then sets one. */
static void order_retries(struct story *story, uint32_t level)
{
    story_begin_at(story, level, ORDERING_NONE, POISON_DEAD_LETTER);
    for (uint64_t position = 1; position <= RETRIES; position++) {
        story_publish(story, &(int){(int)(position % 3)}, 1);
        assert_int_equal(story_grant(story, position, position, &position, 1, NULL, 0), 0);
        story_outcome(story, 1000, position, DELIVERY_RETRYING);
    }
    story->options.ordering = ORDERING_KEY;
    assert_int_equal(story_update(story, 1000, false), 0);
}

static int step(struct story *story)
{
    command_id_encode(&story->entry, COMMAND_INDEX_KEYS, 1000, 1);
    return story_tell(story).code;
}

static void test_nothing_is_opened_until_steps_have_ordered_all_retries(void **)
{
    struct story story;
    order_retries(&story, FEATURE_LEVEL_REORDER);
    for (uint64_t ordered = 0; ordered < RETRIES; ordered += REORDER_CHANGES_MAX) {
        assert_int_equal(story_publisher(&story).counts.ordered_waits, ordered);
        assert_int_equal(story_intent(&story, 1000, 1), 0);
        story_reopen(&story);
        assert_int_equal(step(&story), 0);
    }
    assert_int_equal(story_publisher(&story).counts.ordered_waits, RETRIES);
    assert_int_equal(step(&story), ERR_STALE);
    /* Only the first of each key has a due time, so a read passes over no others. */
    struct feed_item *items;
    uint32_t count;
    assert_int_equal(query_due(story_look(&story), 1, (struct due_range){.upto_ms = DUE_BEHIND - 1},
                               RETRIES, SIZE_MAX, story_arena(&story), &items, &count,
                               &(uint64_t){0}, NULL),
                     0);
    assert_int_equal(count, 3);
    assert_int_equal(story_intent(&story, 1000, 1), 1);
    story_end(&story);
}

static void test_an_older_level_leaves_the_retries_unordered(void **)
{
    struct story story;
    order_retries(&story, FEATURE_LEVEL_REORDER - 1);
    assert_int_equal(step(&story), ERR_STALE);
    assert_int_equal(story_publisher(&story).counts.ordered_waits, 0);
    assert_int_equal(story_intent(&story, 1000, RETRIES), 1);
    story_end(&story);
}

static void
test_a_retry_that_a_strict_order_has_placed_holds_its_key_after_a_change_to_keys(void **)
{
    static const enum ordering changes[] = {ORDERING_STRICT, ORDERING_KEY};
    static const uint64_t first[] = {1, 2, 3};
    struct story story;
    story_begin(&story, ORDERING_NONE, POISON_DEAD_LETTER);
    story_publish(&story, (const int[]){0, 1, 2, 0, 1, 2}, 6);
    assert_int_equal(story_grant(&story, 1, 3, first, 3, NULL, 0), 0);
    story_outcome(&story, 1000, 1, DELIVERY_RETRYING);
    story_outcome(&story, 1000, 2, DELIVERY_RETRYING);
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        story.options.ordering = changes[i];
        assert_int_equal(story_update(&story, 1000, false), 0);
        (void)step(&story);
    }
    story_outcome(&story, 1000, 3, DELIVERY_RETRYING);
    for (uint64_t position = 4; position <= 6; position++) {
        assert_int_equal(story_grant(&story, position, position, &position, 1, NULL, 0),
                         ERR_CONFLICT);
        assert_int_equal(story_grant(&story, position, position, NULL, 0, &position, 1), 0);
    }
    for (uint64_t position = 1; position <= 3; position++)
        assert_int_equal(story_intent(&story, 100'000, position), 1);
    story_end(&story);
}

static void assert_end(const struct encoder *out, const char *end, size_t length)
{
    assert_memory_equal(out->data + out->length - length, end, length);
}

static void test_the_stored_fields_are_frozen(void **)
{
    struct encoder out = {0};
    struct progress progress = {.reorder_from = 5, .reorder_back = 3};
    struct topic_row row = {.publishers = 2, .gone_upto = 9, .erased_ahead = 4};
    progress_encode(&out, &progress);
    assert_end(&out, "\0\5\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0", 17);
    assert_int_equal(progress_decode(encoder_slice(&out), &progress), 0);
    assert_true(progress.reorder_from == 5 && progress.reorder_back == 3);
    progress_close(&progress);
    out.length = 0;
    topic_row_encode(&out, &row);
    assert_end(&out, "\2\0\0\x50\x09\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0", 20);
    assert_int_equal(topic_row_decode(encoder_slice(&out), &row), 0);
    assert_true(row.publishers == 2 && row.erased_ahead == 4);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_opened_until_steps_have_ordered_all_retries),
        cmocka_unit_test(test_an_older_level_leaves_the_retries_unordered),
        cmocka_unit_test(
            test_a_retry_that_a_strict_order_has_placed_holds_its_key_after_a_change_to_keys),
        cmocka_unit_test(test_the_stored_fields_are_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
