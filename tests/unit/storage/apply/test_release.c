/* The releases of one entry share their bounds. */
#include "tests/unit/storage/fixture.h"

enum { NOW = 1000, DUE = 2000, LARGE = 1, SMALL = 2, COMMANDS = 30 };

static struct fixture fixture;
static struct encoder entry;

static void schedule(uint32_t topic_id, const char *name, uint32_t count)
{
    const struct topic_options options = fixture_topic(name);
    const struct message message = {
        .topic_id = topic_id, .schedule_ms = DUE, .payload = slice_text("1")};
    command_topic_create_encode(&entry, NOW, &options);
    size_t begun = command_messages_begin(&entry, NOW, count);
    for (uint32_t i = 0; i < count; i++)
        message_encode(&entry, &message);
    command_end(&entry, begun);
    fixture_apply(&fixture, &entry, &count);
}

/* Returns how many messages of the large topic one entry releases, and those of the small one
 * after them. */
static uint32_t release(uint32_t count_max, uint32_t *ret_small)
{
    uint32_t count;
    uint32_t released = 0;
    for (int i = 0; i <= COMMANDS; i++)
        command_release_encode(
            &entry, DUE, &(struct command_release){i < COMMANDS ? LARGE : SMALL, DUE, count_max});
    const struct command_result *results = fixture_apply(&fixture, &entry, &count);
    for (int i = 0; i < COMMANDS; i++)
        released += results[i].count;
    *ret_small = results[COMMANDS].count;
    return released;
}

static void test_a_flood_is_released_in_steps(void **state)
{
    enum { STEP = RELEASE_ENTRY_MAX + COMMANDS * RELEASE_OWN };
    uint32_t small;
    (void)state;
    fixture_open(&fixture);
    schedule(LARGE, "large", RELEASE_ALL_MAX + 2 * STEP);
    schedule(SMALL, "small", 20000 + RELEASE_OWN);
    assert_int_equal(release(RELEASE_MAX, &small), STEP);
    assert_int_equal(small, RELEASE_OWN);
    assert_int_equal(release(RELEASE_ALL_MAX, &small), 0);
    assert_int_equal(small, 20000);
    assert_int_equal(release(RELEASE_MAX, &small), STEP);
    assert_int_equal(release(RELEASE_ALL_MAX, &small), RELEASE_ALL_MAX);
    fixture_close(&fixture);
    encoder_close(&entry);
}

static struct command_result publish_after_due(uint32_t topic_id, uint64_t now_ms,
                                               uint64_t schedule_ms)
{
    const struct message message = {
        .topic_id = topic_id, .schedule_ms = schedule_ms, .payload = slice_text("1")};
    size_t begun = command_messages_begin(&entry, now_ms, 1);
    message_encode(&entry, &message);
    command_end(&entry, begun);
    command_flag(&entry, begun, COMMAND_AFTER_DUE);
    assert_int_equal(entry.data[begun + 2], 32); /* The flag is frozen. */
    return fixture_apply_one(&fixture, &entry);
}

static void test_only_a_message_that_would_overtake_is_refused(void **)
{
    uint32_t small;
    fixture_open(&fixture);
    schedule(LARGE, "large", 1);
    schedule(SMALL, "small", 0);
    assert_int_equal(publish_after_due(LARGE, DUE - 1, 0).code, 0);
    struct command_result refused = publish_after_due(LARGE, DUE, 0);
    assert_true(refused.code == ERR_BUSY && refused.topic_id == LARGE);
    assert_int_equal(publish_after_due(LARGE, DUE, DUE).code, ERR_BUSY);
    assert_int_equal(publish_after_due(LARGE, DUE, DUE + 1).code, 0);
    assert_int_equal(publish_after_due(SMALL, DUE, 0).code, 0);
    assert_int_equal(release(RELEASE_MAX, &small), 1);
    assert_int_equal(publish_after_due(LARGE, DUE, 0).code, 0);
    fixture_close(&fixture);
    encoder_close(&entry);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flood_is_released_in_steps),
        cmocka_unit_test(test_only_a_message_that_would_overtake_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
