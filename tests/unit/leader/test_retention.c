/* Which topic retention scans when: a real store, and a simulated clock.
 * Finds a topic that waits for another topic's retention. */
#include "tests/unit/storage/fixture.h"

#include "base/bounds.h"
#include "src/leader/retention.h"
#include "storage/model/feature_level.h"
#include "storage/model/pause.h"

#include <stdio.h>

enum { LARGE = 1, SMALL = 2, MANY = 200000, HELD = 5000, STEP_MS = 20, SWEEP_MS = 5000 };

static struct fixture fixture;
static struct encoder entry;
static struct retention retention;
static uint64_t now_ms;
static unsigned steps_behind;

static void apply(void)
{
    uint32_t count;
    fixture_apply(&fixture, &entry, &count);
    arena_close(&fixture.arena);
}

/* Both topics keep messages for a second. The large one has many, and a publisher. */
static int set_up(void **state)
{
    const struct command_publisher_create create = {.topic_id = LARGE,
                                                    .options = fixture_publisher("http://a")};
    struct topic_options topics[] = {fixture_topic("large"), fixture_topic("small")};
    (void)state;
    now_ms = 1000000;
    retention = (struct retention){.seconds = 1, .sweep_ms = SWEEP_MS};
    fixture_open(&fixture);
    for (int i = 0; i < 2; i++)
        command_topic_create_encode(&entry, now_ms, &topics[i]);
    command_publisher_create_encode(&entry, now_ms, &create);
    encode_messages(&entry, now_ms, LARGE, MANY, "1");
    apply();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    retention_close(&retention);
    fixture_close(&fixture);
    encoder_close(&entry);
    return 0;
}

static void make_dead_letters(void)
{
    for (uint64_t position = 1; position <= MANY; position++) {
        encode_grant(&entry, now_ms, 1, position, position, 1, &position, 1);
        encode_outcome(&entry, now_ms, 1, position, DELIVERY_DEAD, 422, 0);
        if (position % 1000 == 0)
            apply();
    }
}

/* Does what the leader's job does, for so long. Returns the number of steps. */
static unsigned run_for(uint64_t ms)
{
    unsigned steps = 0;
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; steps++) {
        struct maintenance_step step = {
            .now_ms = now_ms, .monotonic_ms = now_ms, .retention = &retention, .commands = entry};
        struct error error = {0};
        struct view *view;
        fixture_commit(&fixture);
        expect_ok(view_begin(fixture.store, &view, &error), &error);
        expect_ok(retention_find(&step, view, &fixture.arena, &error), &error);
        view_end(view);
        entry = step.commands;
        steps_behind += step.is_behind;
        now_ms += entry.length > 0 || step.more ? STEP_MS : step.rest_ms;
        now_ms = now_ms < end_ms ? now_ms : end_ms;
        apply();
    }
    return steps;
}

static uint64_t kept(uint32_t topic_id)
{
    struct error error = {0};
    struct view *view;
    struct topic topic;
    fixture_commit(&fixture);
    expect_ok(view_begin(fixture.store, &view, &error), &error);
    expect_ok(query_topic(view, topic_id, &fixture.arena, &topic, &error), &error);
    view_end(view);
    return topic.messages - topic.gone;
}

static void expect_small_topic_on_time(void)
{
    for (int i = 0; i < 5; i++) {
        encode_messages(&entry, now_ms, SMALL, 1, "1");
        apply();
        run_for(1000 + SWEEP_MS + 3 * STEP_MS);
        assert_int_equal(kept(SMALL), 0);
    }
    assert_int_equal(kept(LARGE), MANY);
}

static void test_a_backlog_is_not_scanned(void **state)
{
    (void)state;
    assert_in_range(run_for(60000), 1, 60000 / SWEEP_MS + 1);
    expect_small_topic_on_time();
}

static void test_dead_letters_delay_no_other_topic(void **state)
{
    (void)state;
    make_dead_letters();
    expect_small_topic_on_time();
}

static void test_dead_letters_are_scanned_seldom(void **state)
{
    (void)state;
    make_dead_letters();
    assert_in_range(run_for(60000), MANY / EXPIRE_MAX, 6 * MANY / EXPIRE_MAX);
}

/* They are too young for the pass that the discard begins. */
static void test_discarded_messages_do_not_wait_for_the_rest_to_end(void **state)
{
    const struct command_decision_step step = {
        .publisher_id = 1, .state = DELIVERY_DEAD, .upto = UINT64_MAX, .rows_max = 1000};
    (void)state;
    make_dead_letters();
    run_for(8000);
    for (int i = 0; i < MANY / 1000; i++)
        command_decision_step_encode(&entry, COMMAND_DISCARD_STEP, now_ms, &step);
    apply();
    retention_wake(&retention, LARGE);
    run_for(5000);
    assert_int_equal(kept(LARGE), 0);
}

static void test_a_delay_makes_sweeps_rare_but_slows_no_removal(void **state)
{
    (void)state;
    retention.delay_ms = 5 * SWEEP_MS;
    assert_int_equal(run_for(12 * SWEEP_MS), 2);
    encode_messages(&entry, now_ms, SMALL, 10 * EXPIRE_MAX, "1");
    apply();
    run_for(7 * SWEEP_MS);
    assert_int_equal(kept(SMALL), 0);
}

static unsigned steps_behind_for(uint32_t messages)
{
    encode_messages(&entry, now_ms, SMALL, messages, "1");
    apply();
    steps_behind = 0;
    run_for(3 * SWEEP_MS);
    assert_int_equal(kept(SMALL), 0);
    return steps_behind;
}

static void test_only_a_wide_topic_with_more_to_remove_goes_without_pauses(void **state)
{
    enum { PUBLISHERS = 100, STEP_MESSAGES = BOUND_READ_RECORDS / PUBLISHERS };
    (void)state;
    for (int i = 0; i < PUBLISHERS; i++) {
        char target[32];
        snprintf(target, sizeof target, "http://%d", i);
        struct command_publisher_create create = {.topic_id = SMALL,
                                                  .options = fixture_publisher(target)};
        create.options.filter = slice_text("{\"attributes\":{\"kind\":\"none\"}}");
        command_publisher_create_encode(&entry, now_ms, &create);
        if (i == 0)
            assert_int_equal(steps_behind_for(5 * EXPIRE_MAX), 0);
    }
    assert_int_equal(steps_behind_for(STEP_MESSAGES), 0);
    assert_int_equal(steps_behind_for(5 * STEP_MESSAGES), 4);
}

static bool is_long(uint64_t default_seconds)
{
    struct catalog *catalog = catalog_new();
    struct view *view;
    apply();
    fixture_commit(&fixture);
    assert_int_equal(view_begin(fixture.store, &view, NULL), 0);
    assert_int_equal(catalog_load(catalog, view, NULL), 0);
    view_end(view);
    bool result = retention_is_long(catalog, default_seconds);
    catalog_free(catalog);
    return result;
}

static void test_retention_is_long_only_if_every_limit_is(void **state)
{
    enum { DAY = 24 * 3600 };
    static const uint32_t limits[] = {0, DAY - 1, DAY};
    struct command_topic_update topic = {.topic_id = SMALL, .options = fixture_topic("small")};
    struct command_publisher_update publisher = {.publisher_id = 1,
                                                 .options = fixture_publisher("http://a")};
    (void)state;
    assert_false(is_long(DAY - 1));
    for (int i = 0; i < 9; i++) {
        topic.options.retention_seconds = limits[i / 3];
        publisher.options.dead_letter_seconds = limits[i % 3];
        command_topic_update_encode(&entry, now_ms, &topic);
        command_publisher_update_encode(&entry, now_ms, &publisher);
        assert_int_equal(is_long(DAY), i / 3 != 1 && i % 3 != 1);
    }
}

static void test_a_delay_does_not_interrupt_a_sweep_of_many_topics(void **state)
{
    enum { LAST = 600 };
    (void)state;
    for (int id = 3; id <= LAST; id++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", id);
        const struct topic_options topic = fixture_topic(name);
        command_topic_create_encode(&entry, now_ms, &topic);
    }
    encode_messages(&entry, now_ms, LAST, 1, "1");
    apply();
    retention.delay_ms = 5 * SWEEP_MS;
    now_ms += SWEEP_MS;
    retention.sweep_due_ms = now_ms;
    run_for(SWEEP_MS);
    assert_int_equal(kept(LAST), 0);
}

/* Gives the small topic old messages, and two publishers that are past them. Pauses the second. */
static void pause_past_old_messages(const char *who, const char *reason)
{
    const struct command_pause pause = {
        .publisher_id = 3, .paused = true, .reason = slice_text(reason)};
    encode_messages(&entry, now_ms, SMALL, HELD, "1");
    for (int i = 0; i < 2; i++) {
        const struct command_publisher_create create = {
            .topic_id = SMALL,
            .from_now = true,
            .options = fixture_publisher(i == 0 ? "http://b" : "http://c")};
        command_publisher_create_encode(&entry, now_ms, &create);
    }
    size_t begun = entry.length;
    command_pause_encode(&entry, now_ms, &pause);
    command_sign(&entry, begun, &(struct author){.who = slice_text(who)});
    apply();
}

static void test_a_restores_pause_holds_old_messages_until_it_ends(void **state)
{
    (void)state;
    pause_past_old_messages(RESTORED_AUTHOR, RESTORED_REASON);
    assert_in_range(run_for(60000), 1, 2 * (60000 / SWEEP_MS + 1));
    assert_int_equal(kept(SMALL), HELD);
    command_pause_encode(&entry, now_ms, &(struct command_pause){.publisher_id = 3});
    apply();
    run_for(3 * (uint64_t)SWEEP_MS);
    assert_int_equal(kept(SMALL), 0);
}

static void test_a_full_disk_ends_the_hold(void **state)
{
    (void)state;
    pause_past_old_messages(RESTORED_AUTHOR, RESTORED_REASON);
    run_for(60000);
    retention.disk_full = true;
    run_for(3 * (uint64_t)SWEEP_MS);
    assert_int_equal(kept(SMALL), 0);
}

static void test_a_persons_pause_holds_nothing_whatever_its_reason(void **state)
{
    (void)state;
    assert_false(token_name_is_valid(slice_text(RESTORED_AUTHOR)));
    pause_past_old_messages("acme", RESTORED_REASON);
    run_for(3 * (uint64_t)SWEEP_MS);
    assert_int_equal(kept(SMALL), 0);
}

/* Otherwise the largest topic would be refused and accepted by turns. */
static void test_a_few_discarded_messages_count_as_space_all_the_time(void **)
{
    const struct command_publisher_create create = {.topic_id = SMALL,
                                                    .options = fixture_publisher("http://a")};
    retention.seconds = 3600;
    retention_set_space(&retention, true, false);
    command_publisher_create_encode(&entry, now_ms, &create);
    encode_messages(&entry, now_ms, SMALL, 1, "1");
    command_decision_encode(&entry, COMMAND_DISCARD, now_ms,
                            &(struct command_decision){.message_id = MANY + 1, .publisher_id = 2});
    apply();
    run_for(2 * SWEEP_MS);
    for (int i = 0; i < 30; i++) {
        run_for(SWEEP_MS / 10);
        assert_true(retention.spared_bytes > 0);
    }
    assert_int_equal(kept(SMALL), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_backlog_is_not_scanned, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_dead_letters_delay_no_other_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_dead_letters_are_scanned_seldom, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_discarded_messages_do_not_wait_for_the_rest_to_end,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_delay_makes_sweeps_rare_but_slows_no_removal, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(
            test_only_a_wide_topic_with_more_to_remove_goes_without_pauses, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_retention_is_long_only_if_every_limit_is, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_delay_does_not_interrupt_a_sweep_of_many_topics,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_restores_pause_holds_old_messages_until_it_ends,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_full_disk_ends_the_hold, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_persons_pause_holds_nothing_whatever_its_reason,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_few_discarded_messages_count_as_space_all_the_time,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
