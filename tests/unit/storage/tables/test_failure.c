/* Failures by class and status: what is counted, for how long, and how many kinds of them. */
#include "tests/unit/storage/fixture.h"

#include "storage/tables/failure.h"

enum { HOUR_MS = 3600 * 1000 };

/* 2026-01-01T00:00:00Z */
static const uint64_t begin_ms = UINT64_C(1767225600000);

struct scene {
    struct fixture fixture;
    struct encoder entry;
    struct failure *found; /* By the last look. */
    uint32_t count;
    uint64_t since_ms;
};

static void apply(struct scene *scene)
{
    assert_int_equal(fixture_apply_one(&scene->fixture, &scene->entry).code, 0);
}

/* Topic 1 with publisher 1 and `messages` messages, all open. */
static void scene_begin(struct scene *scene, uint32_t messages)
{
    struct topic_options topic = fixture_topic("orders");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://a/")};
    uint64_t open[64];
    assert_in_range(messages, 1, 64);
    *scene = (struct scene){0};
    fixture_open(&scene->fixture);
    command_topic_create_encode(&scene->entry, begin_ms, &topic);
    apply(scene);
    command_publisher_create_encode(&scene->entry, begin_ms, &create);
    apply(scene);
    encode_messages(&scene->entry, begin_ms, 1, messages, "{}");
    apply(scene);
    for (uint32_t i = 0; i < messages; i++)
        open[i] = i + 1;
    encode_grant(&scene->entry, begin_ms, 1, 1, messages, messages, open, messages);
    apply(scene);
}

static void scene_end(struct scene *scene)
{
    encoder_close(&scene->entry);
    fixture_close(&scene->fixture);
}

/* One command with an outcome for each position from `first` on. */
static void settle(struct scene *scene, uint64_t time_ms, uint64_t first, uint32_t count,
                   enum delivery_state state, uint16_t status, const char *text)
{
    struct outcome outcomes[64] = {0};
    for (uint32_t i = 0; i < count; i++)
        outcomes[i] = (struct outcome){.position = first + i,
                                       .state = state,
                                       .next_attempt_ms = state == DELIVERY_RETRYING ? time_ms : 0,
                                       .attempt = {.class = status == 0    ? ATTEMPT_TIMEOUT
                                                            : status < 300 ? ATTEMPT_OK
                                                            : status < 500 ? ATTEMPT_HTTP_4XX
                                                                           : ATTEMPT_HTTP_5XX,
                                                   .status = status,
                                                   .started_ms = time_ms,
                                                   .response = slice_text(text)}};
    struct command_outcomes command = {.publisher_id = 1, .count = count, .outcomes = outcomes};
    command_outcomes_encode(&scene->entry, time_ms, &command);
    apply(scene);
}

static int look_at(struct scene *scene, uint32_t publisher_id, uint64_t now_ms)
{
    struct error error = {0};
    struct view *view;
    fixture_commit(&scene->fixture);
    expect_ok(view_begin(scene->fixture.store, &view, &error), &error);
    int rc = query_failures(view, publisher_id, now_ms, &scene->fixture.arena, &scene->found,
                            &scene->count, &scene->since_ms, &error);
    view_end(view);
    return rc;
}

static void expect_failure(const struct failure *failure, uint16_t status, uint64_t attempts,
                           uint64_t dead, uint64_t first_ms, uint64_t last_ms, const char *text)
{
    assert_int_equal(failure->status, status);
    assert_int_equal(failure->attempts, attempts);
    assert_int_equal(failure->dead, dead);
    assert_int_equal(failure->first_ms, first_ms);
    assert_int_equal(failure->last_ms, last_ms);
    assert_true(slice_is(failure->text, text));
}

static void test_counted_by_class_and_status(void **state)
{
    struct scene scene;
    uint64_t now = begin_ms + 1000;
    (void)state;
    scene_begin(&scene, 10);
    settle(&scene, now, 1, 3, DELIVERY_DELIVERED, 204, "");
    settle(&scene, now, 4, 1, DELIVERY_RETRYING, 0, "no answer");
    settle(&scene, now + 5, 5, 2, DELIVERY_DEAD, 422, "no such customer");
    settle(&scene, now + 9, 7, 3, DELIVERY_RETRYING, 503, "");
    assert_int_equal(look_at(&scene, 1, now + 10), 0);
    assert_int_equal(scene.count, 3);
    expect_failure(&scene.found[0], 503, 3, 0, now + 9, now + 9, "");
    expect_failure(&scene.found[1], 422, 2, 2, now + 5, now + 5, "no such customer");
    expect_failure(&scene.found[2], 0, 1, 0, now, now, "no answer");
    assert_int_equal(scene.found[2].class, ATTEMPT_TIMEOUT);
    assert_int_equal(scene.since_ms, begin_ms - 24 * HOUR_MS);
    assert_int_equal(look_at(&scene, 2, now), ERR_NOT_FOUND);
    scene_end(&scene);
}

/* The text of an answer without any does not replace one that says more. */
static void test_hours_pass(void **state)
{
    struct scene scene;
    uint64_t later = begin_ms + 5 * HOUR_MS + 7;
    (void)state;
    scene_begin(&scene, 10);
    settle(&scene, begin_ms + 30, 1, 4, DELIVERY_DEAD, 500, "first");
    settle(&scene, later, 5, 1, DELIVERY_DEAD, 500, "then");
    settle(&scene, later + 2, 6, 1, DELIVERY_RETRYING, 500, "");
    fixture_commit(&scene.fixture);
    fixture_reopen(&scene.fixture);
    look_at(&scene, 1, later + 2);
    assert_int_equal(scene.count, 1);
    expect_failure(scene.found, 500, 6, 5, begin_ms + 30, later + 2, "then");
    look_at(&scene, 1, begin_ms + 25 * HOUR_MS);
    expect_failure(scene.found, 500, 2, 1, later, later + 2, "then");
    look_at(&scene, 1, begin_ms + 30 * HOUR_MS);
    assert_int_equal(scene.count, 0);
    /* Hours that are over make room. */
    for (uint32_t i = 0; i < 4; i++)
        settle(&scene, begin_ms + (100 + i) * HOUR_MS, 7 + i, 1, DELIVERY_DEAD, 500, "");
    look_at(&scene, 1, begin_ms + 103 * HOUR_MS);
    expect_failure(scene.found, 500, 4, 4, begin_ms + 100 * HOUR_MS, begin_ms + 103 * HOUR_MS,
                   "then");
    scene_end(&scene);
}

static void test_kinds_are_bounded(void **state)
{
    struct scene scene;
    (void)state;
    scene_begin(&scene, BOUND_FAILURE_KINDS + 2);
    for (uint32_t i = 0; i < BOUND_FAILURE_KINDS + 2; i++)
        settle(&scene, begin_ms + i, i + 1, 1, DELIVERY_DEAD, (uint16_t)(599 - i), "");
    look_at(&scene, 1, begin_ms + 100);
    assert_int_equal(scene.count, BOUND_FAILURE_KINDS);
    for (uint32_t i = 0; i < scene.count; i++)
        assert_true(scene.found[i].status <= 597);
    scene_end(&scene);
}

static uint64_t rows(const struct fixture *fixture)
{
    struct error error = {0};
    struct view *view;
    struct verify_report report;
    expect_ok(view_begin(fixture->store, &view, &error), &error);
    expect_ok(verify_all(view, &report, &error), &error);
    view_end(view);
    return report.records;
}

static void test_gone_with_the_publisher(void **state)
{
    struct scene scene;
    (void)state;
    scene_begin(&scene, 2);
    fixture_commit(&scene.fixture);
    uint64_t before = rows(&scene.fixture);
    settle(&scene, begin_ms, 1, 1, DELIVERY_DEAD, 500, "");
    settle(&scene, begin_ms, 2, 1, DELIVERY_DEAD, 404, "");
    fixture_commit(&scene.fixture);
    /* Each: an exception, its state, the failure; and one of `done`. */
    assert_int_equal(rows(&scene.fixture), before + 2 * 3 + 1);
    command_id_encode(&scene.entry, COMMAND_PUBLISHER_DELETE, begin_ms, 1);
    apply(&scene);
    fixture_commit(&scene.fixture);
    /* Its own four rows are gone, too; one says what is left to purge, one that it was
     * deleted, and one that its topic had it. */
    assert_int_equal(rows(&scene.fixture), before + 2 * 2 + 1 - 4 + 3);
    assert_int_equal(look_at(&scene, 1, begin_ms), ERR_NOT_FOUND);
    scene_end(&scene);
}

/* What a newer row looks like must not change: members of two versions read one directory, one
 * after the other. */
static void test_golden_bytes(void **state)
{
    static const uint8_t golden[] = {8, 7, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 'h', 'i', 1,
                                     0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0, 4, 0,   0,   0};
    struct failure_row row = {
        .last_ms = 0x708, .text = slice_text("hi"), .hours = {{1, 2, 3, 4}}, .hour_count = 1};
    struct failure_row back;
    struct encoder out = {0};
    (void)state;
    failure_row_encode(&out, &row);
    assert_int_equal(out.length, sizeof golden);
    assert_memory_equal(out.data, golden, sizeof golden);
    assert_int_equal(failure_row_decode(encoder_slice(&out), &back), 0);
    assert_int_equal(back.hours[0].dead, 4);
    for (size_t i = 0; i < sizeof golden; i++)
        assert_int_equal(failure_row_decode(slice_of(golden, i), &back), ERR_CORRUPT);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_counted_by_class_and_status),
        cmocka_unit_test(test_hours_pass),
        cmocka_unit_test(test_kinds_are_bounded),
        cmocka_unit_test(test_gone_with_the_publisher),
        cmocka_unit_test(test_golden_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
