/* What has happened: who, why, and what is found of it. That each command leaves its entry, and no
 * other does: the naive model, test_model.c. */
#include "tests/unit/storage/fixture.h"

#include <stdio.h>

enum { DAY_MS = 24 * 3600 * 1000 };

static const uint64_t begin_ms = UINT64_C(1767225600000);

struct scene {
    struct fixture fixture;
    struct encoder entry;
    struct history_page page; /* Of the last look. */
};

/* Applies the one command in the entry, signed by `who`; NULL: by nobody. */
static void change(struct scene *scene, const char *who)
{
    struct author author = {.who = slice_text(who), .request_id = slice_text("r")};
    if (who != NULL)
        command_sign(&scene->entry, 0, &author);
    assert_int_equal(fixture_apply_one(&scene->fixture, &scene->entry).code, 0);
}

static void make_topic(struct scene *scene, uint64_t time_ms, const char *name)
{
    struct topic_options topic = fixture_topic(name);
    command_topic_create_encode(&scene->entry, time_ms, &topic);
    change(scene, "maria");
}

static void make_publisher(struct scene *scene, uint64_t time_ms, uint32_t topic_id,
                           const char *target)
{
    struct command_publisher_create create = {.topic_id = topic_id,
                                              .options = fixture_publisher(target)};
    command_publisher_create_encode(&scene->entry, time_ms, &create);
    change(scene, "maria");
}

static void move_circuit(struct scene *scene, uint64_t time_ms, uint32_t id,
                         enum circuit_state state)
{
    struct command_circuit circuit = {.publisher_id = id,
                                      .circuit = {.state = state,
                                                  .since_ms = time_ms,
                                                  .error = {.number = 1,
                                                            .class = ATTEMPT_HTTP_5XX,
                                                            .status = 502,
                                                            .response = slice_text("upstream")}}};
    command_circuit_encode(&scene->entry, time_ms, &circuit);
    change(scene, NULL);
}

static void scene_begin(struct scene *scene)
{
    *scene = (struct scene){0};
    fixture_open(&scene->fixture);
    make_topic(scene, begin_ms, "orders");
    make_topic(scene, begin_ms + 1, "bills");
    make_publisher(scene, begin_ms + 2, 1, "http://a/");
    make_publisher(scene, begin_ms + 3, 2, "http://b/");
}

static void scene_end(struct scene *scene)
{
    encoder_close(&scene->entry);
    fixture_close(&scene->fixture);
}

static const struct history_entry *look(struct scene *scene, struct history_query query)
{
    struct view *view;
    struct error error = {0};
    if (query.limit == 0)
        query.limit = 100;
    fixture_commit(&scene->fixture);
    expect_ok(view_begin(scene->fixture.store, &view, &error), &error);
    expect_ok(query_history(view, &query, &scene->fixture.arena, &scene->page, &error), &error);
    view_end(view);
    return scene->page.entries;
}

static void expect_row(const struct history_row *row, const char *words)
{
    char text[300];
    snprintf(text, sizeof text, "%s %s %u [%.*s] %u by [%.*s]: %u [%.*s]",
             history_type_text(row->type), history_action_text(row->action), row->publisher_id,
             (int)row->topic.length, row->topic.data, row->node_id, (int)row->who.length,
             row->who.data, row->status, (int)row->detail.length, row->detail.data);
    assert_string_equal(text, words);
}

static void test_what_is_told(void **state)
{
    struct scene scene;
    (void)state;
    scene_begin(&scene);
    struct command_pause gone = {.publisher_id = 1, .paused = true, .reason = slice_text("gone")};
    command_pause_encode(&scene.entry, begin_ms + 10, &gone);
    change(&scene, NULL);
    move_circuit(&scene, begin_ms + 11, 2, CIRCUIT_OPEN);
    move_circuit(&scene, begin_ms + 12, 2, CIRCUIT_OPEN); /* A probe failed. */
    struct command_publisher_update update = {.publisher_id = 2,
                                              .options = fixture_publisher("http://c/")};
    update.options.max_in_flight++;
    command_publisher_update_encode(&scene.entry, begin_ms + 13, &update);
    change(&scene, "otto");
    command_id_encode(&scene.entry, COMMAND_TAKEOVER, begin_ms + 14, 3);
    change(&scene, NULL);
    const struct history_entry *entries = look(&scene, (struct history_query){0});
    assert_int_equal(scene.page.count, 9);
    assert_int_equal(scene.page.next, 0);
    expect_row(&entries[0].row, "leader elected 0 [] 3 by []: 0 []");
    expect_row(&entries[1].row, "circuit closed 2 [bills] 0 by []: 0 []");
    expect_row(&entries[2].row, "publisher changed 2 [bills] 0 by [otto]: 0 "
                                "[target, max_in_flight]");
    expect_row(&entries[3].row, "circuit opened 2 [bills] 0 by []: 502 [upstream]");
    assert_int_equal(entries[3].row.time_ms, begin_ms + 11);
    expect_row(&entries[4].row, "publisher paused 1 [orders] 0 by []: 0 "
                                "[gone]");
    /* That publisher is gone, so its URL may have been secret in the end. */
    expect_row(&entries[5].row,
               "publisher created 2 [bills] 0 by [maria]: 0 [http://b/***-9e0e9ee2c58c]");
    expect_row(&entries[8].row, "topic created 0 [orders] 0 by [maria]: 0 []");
    for (uint32_t i = 1; i < scene.page.count; i++)
        assert_true(entries[i].id < entries[i - 1].id);
    scene_end(&scene);
}

static uint32_t found(struct scene *scene, struct history_query query)
{
    look(scene, query);
    return scene->page.count;
}

static void test_what_is_found(void **state)
{
    struct scene scene;
    struct encoder reach = {0};
    (void)state;
    scene_begin(&scene);
    move_circuit(&scene, begin_ms + 10, 1, CIRCUIT_OPEN);
    move_circuit(&scene, begin_ms + 11, 1, CIRCUIT_RAMPING);
    move_circuit(&scene, begin_ms + 12, 1, CIRCUIT_CLOSED);
    command_id_encode(&scene.entry, COMMAND_TAKEOVER, begin_ms + 14, 3);
    change(&scene, NULL);
    text_list_add(&reach, slice_text("bills"));
    assert_int_equal(found(&scene, (struct history_query){.publisher_id = 1}), 3);
    assert_int_equal(found(&scene, (struct history_query){.topic = slice_text("orders")}), 4);
    assert_int_equal(found(&scene, (struct history_query){.type = HISTORY_CIRCUIT}), 2);
    assert_int_equal(found(&scene, (struct history_query){.type = HISTORY_PUBLISHER}), 2);
    assert_int_equal(
        found(&scene, (struct history_query){.from_ms = begin_ms + 3, .to_ms = begin_ms + 11}), 3);
    /* Who is limited to a topic learns of no leader. */
    assert_int_equal(found(&scene, (struct history_query){.reach = encoder_slice(&reach)}), 2);
    encoder_close(&reach);
    scene_end(&scene);
}

static void test_pages(void **state)
{
    struct scene scene;
    struct history_query query = {.limit = 2};
    uint32_t count = 0;
    uint64_t last = UINT64_MAX;
    (void)state;
    scene_begin(&scene);
    for (uint32_t i = 0; i < 5; i++)
        move_circuit(&scene, begin_ms + 10 + i, 1, i % 2 == 0 ? CIRCUIT_OPEN : CIRCUIT_CLOSED);
    fixture_commit(&scene.fixture);
    fixture_reopen(&scene.fixture);
    do {
        const struct history_entry *entries = look(&scene, query);
        for (uint32_t i = 0; i < scene.page.count; i++) {
            assert_true(entries[i].id < last);
            last = entries[i].id;
        }
        count += scene.page.count;
        query.before = scene.page.next;
    } while (query.before != 0);
    assert_int_equal(count, 9);
    scene_end(&scene);
}

static void test_old_ones_go(void **state)
{
    struct scene scene;
    (void)state;
    scene_begin(&scene);
    make_topic(&scene, begin_ms + UINT64_C(31) * DAY_MS, "new");
    assert_int_equal(found(&scene, (struct history_query){0}), 1);
    scene_end(&scene);
}

static void test_golden_bytes(void **state)
{
    static const uint8_t golden[] = {8, 7, 0, 0, 0, 0, 0,   0, 3, 6, 1, 0,   0, 0, 2, 0, 0,   0,  8,
                                     1, 2, 1, 0, 0, 0, 't', 1, 0, 0, 0, 'w', 2, 0, 0, 0, 'd', 'e'};
    struct history_row row = {.time_ms = 0x708,
                              .type = HISTORY_CIRCUIT,
                              .action = HISTORY_OPENED,
                              .publisher_id = 1,
                              .node_id = 2,
                              .class = ATTEMPT_HTTP_5XX,
                              .status = 0x201,
                              .topic = slice_text("t"),
                              .who = slice_text("w"),
                              .detail = slice_text("de")};
    struct history_row back;
    struct encoder out = {0};
    (void)state;
    history_row_encode(&out, &row);
    assert_int_equal(out.length, sizeof golden);
    assert_memory_equal(out.data, golden, sizeof golden);
    assert_int_equal(history_row_decode(encoder_slice(&out), &back), 0);
    assert_int_equal(back.status, 0x201);
    for (size_t i = 0; i < sizeof golden; i++)
        assert_int_equal(history_row_decode(slice_of(golden, i), &back), ERR_CORRUPT);
    out.data[9] = 99;
    assert_int_equal(history_row_decode(encoder_slice(&out), &back), ERR_VERSION);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_told), cmocka_unit_test(test_what_is_found),
        cmocka_unit_test(test_pages),        cmocka_unit_test(test_old_ones_go),
        cmocka_unit_test(test_golden_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
