/* Runs of messages that were written at one feature level and are changed at another. */
#include "tests/unit/storage/fixture.h"

#include "storage/model/feature_level.h"
#include "storage/query/search_stream.h"
#include "storage/query/view.h"
#include "storage/tables/body.h"

enum { TOPIC = 1, NOW_MS = 1000000 };

static const char payload[] = "\"a payload of some length, so that the run takes several chunks\"";

static void apply(struct fixture *fixture, struct encoder *entry)
{
    assert_int_equal(fixture_apply_one(fixture, entry).code, 0);
    fixture_commit(fixture);
    encoder_close(entry);
}

static void raise_level(struct fixture *fixture, uint32_t level)
{
    const struct command_level raised = {.level = level, .version = slice_text("0")};
    struct encoder entry = {0};
    command_level_encode(&entry, NOW_MS, &raised);
    apply(fixture, &entry);
}

/* Opens a store with one run of `count` messages, written before runs were cut. */
static void open_old_run(struct fixture *fixture, uint32_t count)
{
    const struct topic_options topic = fixture_topic("orders");
    struct encoder entry = {0};
    fixture_open_at(fixture, FEATURE_LEVEL_FIRST);
    raise_level(fixture, FEATURE_LEVEL_CHUNKS - 1);
    command_topic_create_encode(&entry, NOW_MS, &topic);
    apply(fixture, &entry);
    encode_messages(&entry, NOW_MS, TOPIC, count, payload);
    apply(fixture, &entry);
}

static void expire_upto(struct fixture *fixture, uint64_t upto)
{
    const struct command_expire expire = {.topic_id = TOPIC, .upto = upto, .cutoff_ms = NOW_MS + 1};
    struct encoder entry = {0};
    command_expire_encode(&entry, NOW_MS + 1, &expire);
    apply(fixture, &entry);
}

/* Expects that exactly the messages from `first` to `last` are left. */
static void expect_left(struct fixture *fixture, uint64_t first, uint64_t last)
{
    struct error error = {0};
    struct view *view;
    struct body_reader reader;
    expect_ok(view_begin(fixture->store, &view, &error), &error);
    expect_ok(body_reader_open(&view->transaction, &reader, &error), &error);
    for (uint64_t id = 1; id <= RUN_MESSAGES_MAX; id++) {
        struct message message;
        int rc = body_get(&reader, id, &message, NULL, &error);
        if (id < first || id > last) {
            assert_int_equal(rc, ERR_NOT_FOUND);
            continue;
        }
        expect_ok(rc, &error);
        assert_true(slice_equal(message.payload, slice_text(payload)));
    }
    body_reader_close(&reader);
    for (int rising = 0; rising < 2; rising++) {
        const struct stream all = {.kind = STREAM_BODIES, .ceiling = UINT64_MAX};
        struct streams streams = {.rising = rising};
        expect_ok(streams_add(&streams, &view->transaction, &fixture->arena, &all, DATABASE_MESSAGE,
                              rising ? 0 : UINT64_MAX, &error),
                  &error);
        if (first <= last)
            assert_int_equal(streams_top(&streams)->number, rising ? first : last);
        streams_close(&streams);
    }
    expect_ok(verify_all(view, &(struct verify_report){0}, &error), &error);
    view_end(view);
}

/* From 1,018 messages on, a run's table is longer than a chunk. */
static void test_the_rest_of_a_long_old_run_can_be_read(void **state)
{
    (void)state;
    for (uint32_t count = 1016; count <= RUN_MESSAGES_MAX; count++) {
        struct fixture fixture;
        open_old_run(&fixture, count);
        raise_level(&fixture, FEATURE_LEVEL_CHUNKS);
        expire_upto(&fixture, 900);
        expect_left(&fixture, 901, count);
        expire_upto(&fixture, count - 1);
        expect_left(&fixture, count, count);
        expire_upto(&fixture, count);
        expect_left(&fixture, 1, 0);
        fixture_close(&fixture);
    }
}

/* The hash is that of version 0.3.0, whose members apply the same entries during an upgrade. */
static void test_the_rest_of_a_long_old_run_is_frozen(void **state)
{
    struct fixture fixture;
    (void)state;
    open_old_run(&fixture, RUN_MESSAGES_MAX);
    raise_level(&fixture, FEATURE_LEVEL_CHUNKS);
    expire_upto(&fixture, 900);
    assert_int_equal(store_state_hash(fixture.store).low, 0xe43cf7a2a41b2afe);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rest_of_a_long_old_run_can_be_read),
        cmocka_unit_test(test_the_rest_of_a_long_old_run_is_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
