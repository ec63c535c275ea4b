/* Whoever applies a filter in steps takes fewer messages in a step if the filter is heavy. */
#include "tests/unit/storage/fixture.h"

#include "base/bounds.h"
#include "src/delivery/scheduler/delivery_read.h"
#include "storage/model/feature_level.h"
#include "storage/query/query_replay.h"

#define LIGHT "{\"payload\":{\"\":0}}"
#define HEAVY "{\"payload\":{\"\":{\"any\":[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20]}}}"
enum { NOW = 1000, MESSAGES = 100, PAYLOAD_BYTES = 20 * 1000 };

/* Returns how many messages one step examines. */
typedef uint64_t step(struct view *view, struct slice filter, struct arena *arena);

static uint64_t feed_step(struct view *view, struct slice filter, struct arena *arena)
{
    struct delivery_read read = {.kind = READ_FEED,
                                 .publisher_id = 1,
                                 .from = 1,
                                 .count = MESSAGES,
                                 .filter = filter_of_stored(filter)};
    assert_int_equal(delivery_read_run(&read, view, arena, NULL), 0);
    delivery_read_close(&read);
    return read.items[read.item_count - 1].position;
}

static uint64_t replay_step(struct view *view, struct slice filter, struct arena *arena)
{
    const struct replay replay = {
        .publisher_id = 1,
        .from = 1,
        .upto = MESSAGES,
        .filter = filter,
        .detailed = true,
        .request = {.action = REPLAY_DISCARD, .states = 1u << DELIVERY_PENDING}};
    struct replay_slice slice;
    assert_int_equal(
        query_replay_slice(view, &replay, 1, MESSAGES, BOUND_FEED_BYTES, arena, &slice, NULL), 0);
    return slice.count;
}

static uint64_t retention_step(struct view *view, struct slice filter, struct arena *arena)
{
    struct expirable expirable = {
        .topic_id = 1, .from = 1, .cutoff_ms = 2 * NOW, .bytes_max = UINT64_MAX};
    (void)filter;
    assert_int_equal(query_expirable(view, &expirable, arena, NULL), 0);
    return expirable.count;
}

static uint64_t examined_by(step *take, const char *filter)
{
    static char payload[PAYLOAD_BYTES + 1];
    const struct topic_options topic = fixture_topic("t");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://a/")};
    struct fixture fixture;
    struct encoder entry = {0};
    struct view *view;
    uint32_t count;
    create.options.filter = slice_text(take == replay_step ? "" : filter);
    fixture_open(&fixture);
    command_topic_create_encode(&entry, NOW, &topic);
    command_publisher_create_encode(&entry, NOW, &create);
    encode_messages(&entry, NOW, 1, MESSAGES, memset(payload, '1', PAYLOAD_BYTES));
    (void)fixture_apply(&fixture, &entry, &count);
    fixture_commit(&fixture);
    assert_int_equal(view_begin(fixture.store, &view, NULL), 0);
    uint64_t examined = take(view, slice_text(filter), &fixture.arena);
    view_end(view);
    fixture_close(&fixture);
    encoder_close(&entry);
    return examined;
}

static void test_feeds_replays_and_retention_take_smaller_steps(void **state)
{
    step *const steps[] = {feed_step, replay_step, retention_step};
    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_int_equal(examined_by(steps[i], LIGHT), MESSAGES);
        assert_in_range(examined_by(steps[i], HEAVY), 1, MESSAGES / 5);
    }
}

/* The results of apply depend on these numbers. */
static void test_weights_stay_as_they_are(void **state)
{
    static const struct {
        const char *filter;
        uint32_t weight;
    } cases[] = {
        {"{\"attributes\":{\"a\":{\"contains\":\"b\"}}}", 0},
        {"{\"payload\":{\"/a/b\":{\"not\":[1,{\"prefix\":\"c\"}]},\"/d\":2}}", 1},
        {"{\"or\":[{\"payload\":{\"/a\":{\"contains\":\"b\"}}}]}", 2},
        {"{\"payload\":{\"/a\":{\"any\":{\"/b/c\":{\"gt\":1}}}}}", 7},
        {HEAVY, 23},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct filter *filter = filter_of_stored(slice_text(cases[i].filter));
        assert_non_null(filter);
        assert_int_equal(filter_weight(filter), cases[i].weight);
        filter_unref(filter);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_feeds_replays_and_retention_take_smaller_steps),
        cmocka_unit_test(test_weights_stay_as_they_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
