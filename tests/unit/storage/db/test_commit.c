/* What is applied while a commit is under way: what waits for its end, what does not, and that
 * nothing is lost. */
#include "tests/unit/storage/fixture.h"

#include "base/bounds.h"

#include <stdlib.h>

static void open_with_publisher(struct fixture *fixture, struct encoder *entry)
{
    struct topic_options topic = fixture_topic("orders");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://a/")};
    uint32_t count;
    fixture_open_at(fixture, FEATURE_LEVEL_FIRST);
    encode_level(entry, FEATURE_LEVEL_KNOWN);
    command_topic_create_encode(entry, 1000, &topic);
    command_publisher_create_encode(entry, 1000, &create);
    fixture_apply(fixture, entry, &count);
}

/* A message with its grant, and the outcome of the message before. */
static void encode_delivery(struct encoder *entry, uint64_t position)
{
    encode_messages(entry, 2000 + position, 1, 1, "{}");
    encode_grant(entry, 2000 + position, 1, position, position, 1, &position, 1);
    if (position > 1)
        encode_outcome(entry, 2000 + position, 1, position - 1, DELIVERY_DELIVERED, 200, 0);
}

static void deliver(struct fixture *fixture, struct encoder *entry, uint64_t position)
{
    uint32_t count;
    encode_delivery(entry, position);
    struct command_result *results = fixture_apply(fixture, entry, &count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(results[i].code, 0);
    arena_close(&fixture->arena);
}

static void begin_commit(struct fixture *fixture)
{
    struct error error = {0};
    expect_ok(store_commit_begin(fixture->store, &error), &error);
}

static void end_commit(struct fixture *fixture)
{
    struct error error = {0};
    expect_ok(store_commit_end(fixture->store, &error), &error);
}

static void expect_whole(struct fixture *fixture)
{
    struct error error = {0};
    struct verify_report report;
    struct view *view;
    expect_ok(view_begin(fixture->store, &view, &error), &error);
    expect_ok(verify_all(view, &report, &error), &error);
    assert_true(state_hash_equal(report.hash, store_state_hash(fixture->store)));
    view_end(view);
}

static void test_publishing_and_delivery_do_not_wait(void **state)
{
    struct fixture fixture;
    struct encoder entry = {0};
    (void)state;
    open_with_publisher(&fixture, &entry);
    deliver(&fixture, &entry, 1);
    deliver(&fixture, &entry, 2);
    fixture_commit(&fixture);
    deliver(&fixture, &entry, 3);
    begin_commit(&fixture);
    deliver(&fixture, &entry, 4);
    deliver(&fixture, &entry, 5);
    /* The commit of entry 4 goes on. */
    assert_int_equal(store_committed_index(fixture.store), 3);
    end_commit(&fixture);
    assert_int_equal(store_committed_index(fixture.store), 4);
    assert_int_equal(store_applied_index(fixture.store), 6);
    fixture_commit(&fixture);
    assert_int_equal(store_committed_index(fixture.store), 6);
    expect_whole(&fixture);
    encoder_close(&entry);
    fixture_close(&fixture);
}

static int publish_once(struct fixture *fixture, uint64_t time_ms, const char *key)
{
    struct encoder entry = {0};
    const struct idempotency request = fixture_request(key, "body");
    encode_messages_once(&entry, time_ms, &request, 1, 1, "{}");
    int code = fixture_apply_one(fixture, &entry).code;
    encoder_close(&entry);
    return code;
}

/* A repeated request is found, whether its first one is in the last commit, in the one under way,
 * or came since; and only it waits. */
static void test_a_repeated_request_waits(void **state)
{
    static const char *const repeated[] = {"old", "now", "new"};
    struct encoder entry = {0};
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct fixture fixture;
        open_with_publisher(&fixture, &entry);
        assert_int_equal(publish_once(&fixture, 2000, "old"), 0);
        fixture_commit(&fixture);
        assert_int_equal(publish_once(&fixture, 2001, "now"), 0);
        begin_commit(&fixture);
        assert_int_equal(publish_once(&fixture, 2002, "new"), 0);
        assert_int_equal(store_committed_index(fixture.store), 2);
        assert_int_equal(publish_once(&fixture, 2003, repeated[i]), ERR_EXISTS);
        assert_int_equal(store_committed_index(fixture.store), 3);
        fixture_commit(&fixture);
        expect_whole(&fixture);
        fixture_close(&fixture);
    }
    encoder_close(&entry);
}

/* Expired keys make room for others, also when they are removed later. */
static void test_expired_keys_go_during_a_commit(void **state)
{
    const uint64_t later = 2000 + IDEMPOTENCY_KEPT_MS;
    struct fixture fixture;
    struct fixture peaceful;
    struct encoder entry = {0};
    (void)state;
    open_with_publisher(&fixture, &entry);
    open_with_publisher(&peaceful, &entry);
    for (int i = 0; i < 2; i++) {
        struct fixture *at = i == 0 ? &fixture : &peaceful;
        assert_int_equal(publish_once(at, 2000, "a"), 0);
        assert_int_equal(publish_once(at, 2000, "b"), 0);
        fixture_commit(at);
        assert_int_equal(publish_once(at, 2001, "c"), 0);
        if (at == &fixture)
            begin_commit(at);
        assert_int_equal(publish_once(at, later, "a"), 0);
        assert_int_equal(publish_once(at, later + 1, "d"), 0);
    }
    assert_int_equal(store_committed_index(fixture.store), 3);
    assert_false(store_hash_known(fixture.store));
    end_commit(&fixture);
    assert_true(
        state_hash_equal(store_state_hash(fixture.store), store_state_hash(peaceful.store)));
    fixture_commit(&fixture);
    expect_whole(&fixture);
    encoder_close(&entry);
    fixture_close(&peaceful);
    fixture_close(&fixture);
}

/* A failed delivery has a row of its own, and its kind of failure is counted. */
static void test_a_read_waits(void **state)
{
    struct fixture fixture;
    struct encoder entry = {0};
    (void)state;
    open_with_publisher(&fixture, &entry);
    deliver(&fixture, &entry, 1);
    begin_commit(&fixture);
    encode_outcome(&entry, 3000, 1, 1, DELIVERY_RETRYING, 500, 4000);
    assert_int_equal(fixture_apply_one(&fixture, &entry).code, 0);
    assert_int_equal(store_committed_index(fixture.store), 2);
    fixture_commit(&fixture);
    expect_whole(&fixture);
    encoder_close(&entry);
    fixture_close(&fixture);
}

static void test_memory_is_bounded(void **state)
{
    enum { PAYLOAD = 1024 * 1024 };
    struct fixture fixture;
    struct encoder entry = {0};
    char *payload = memory_new(PAYLOAD + 1);
    (void)state;
    memset(payload, 'x', PAYLOAD);
    payload[PAYLOAD] = '\0';
    open_with_publisher(&fixture, &entry);
    begin_commit(&fixture);
    for (int i = 0; i < BOUND_DEFERRED_BYTES / PAYLOAD - 1; i++) {
        encode_messages(&entry, 2000, 1, 1, payload);
        fixture_apply_one(&fixture, &entry);
    }
    assert_int_equal(store_committed_index(fixture.store), 0);
    for (int i = 0; i < 2; i++) {
        encode_messages(&entry, 2000, 1, 1, payload);
        fixture_apply_one(&fixture, &entry);
    }
    assert_int_equal(store_committed_index(fixture.store), 1);
    fixture_commit(&fixture);
    expect_whole(&fixture);
    free(payload);
    encoder_close(&entry);
    fixture_close(&fixture);
}

/* Members compare these marks, wherever their commits fall. */
static void test_marks_do_not_depend_on_commits(void **state)
{
    struct fixture peaceful;
    struct fixture fixture;
    struct encoder entry = {0};
    (void)state;
    open_with_publisher(&peaceful, &entry);
    open_with_publisher(&fixture, &entry);
    for (uint64_t i = 1; i < 2 * STATE_MARK_EVERY + 10; i++) {
        deliver(&peaceful, &entry, i);
        deliver(&fixture, &entry, i);
        if (i % 100 == 0)
            begin_commit(&fixture);
    }
    end_commit(&fixture);
    struct state_marks wanted = store_marks(peaceful.store);
    struct state_marks marks = store_marks(fixture.store);
    assert_int_equal(wanted.marks[1].index, 2 * STATE_MARK_EVERY);
    assert_memory_equal(&marks, &wanted, sizeof marks);
    encoder_close(&entry);
    fixture_close(&peaceful);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_publishing_and_delivery_do_not_wait),
        cmocka_unit_test(test_a_repeated_request_waits),
        cmocka_unit_test(test_expired_keys_go_during_a_commit),
        cmocka_unit_test(test_a_read_waits),
        cmocka_unit_test(test_memory_is_bounded),
        cmocka_unit_test(test_marks_do_not_depend_on_commits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
