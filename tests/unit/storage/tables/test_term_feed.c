/* What apply tells the index, and that the index makes use of it. */
#include "tests/unit/storage/fixture.h"

#include "storage/search/index.h"
#include "storage/tables/term_feed.h"

#include <stdio.h>

static struct message message_of(uint32_t topic_id, uint64_t id)
{
    return (struct message){.topic_id = topic_id, .id = id};
}

static void add(struct term_feed *feed, struct message message)
{
    term_feed_add(feed, &message, 0);
}

static void commit(struct term_feed *feed)
{
    term_feed_seal(feed);
    term_feed_commit(feed);
}

static void test_what_came_before_the_first_take_is_missed(void **state)
{
    struct term_feed feed;
    struct term_batch batch;
    (void)state;
    term_feed_open(&feed);
    add(&feed, message_of(1, 1));
    commit(&feed);
    assert_false(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 0);
    /* It was wanted in the middle of a commit. */
    add(&feed, message_of(1, 2));
    commit(&feed);
    assert_false(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 0);
    add(&feed, message_of(1, 3));
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 0); /* It is not committed. */
    commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 1);
    assert_int_equal(batch.spans[0].first_id, 3);
    term_batch_close(&batch);
    term_feed_close(&feed);
}

static void begin(struct term_feed *feed)
{
    struct term_batch batch;
    term_feed_open(feed);
    term_feed_take(feed, &batch);
    commit(feed);
    term_feed_take(feed, &batch);
}

static void test_spans_are_of_one_topic_without_a_gap(void **state)
{
    static const struct term_span wanted[] = {{1, 2, 1}, {3, 1, 2}, {7, 1, 2}};
    struct term_feed feed;
    struct term_batch batch;
    struct message keyed = message_of(2, 7);
    (void)state;
    begin(&feed);
    add(&feed, message_of(1, 1));
    add(&feed, message_of(1, 2));
    add(&feed, message_of(2, 3));
    keyed.key = slice_text("k");
    add(&feed, keyed);
    commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 3);
    assert_memory_equal(batch.spans, wanted, sizeof wanted);
    assert_int_equal(batch.entry_count, 1);
    assert_int_equal(batch.entries[0].id, 7);
    term_batch_close(&batch);
    term_feed_close(&feed);
}

/* What is added while a commit is under way belongs to the next one, also when it follows without a
 * gap. */
static void test_a_commit_brings_what_was_sealed(void **state)
{
    struct term_feed feed;
    struct term_batch batch;
    (void)state;
    begin(&feed);
    add(&feed, message_of(1, 1));
    term_feed_seal(&feed);
    add(&feed, message_of(1, 2));
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 0);
    term_feed_commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 1);
    assert_int_equal(batch.spans[0].count, 1);
    term_batch_close(&batch);
    commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 1);
    assert_int_equal(batch.spans[0].first_id, 2);
    term_batch_close(&batch);
    term_feed_close(&feed);
}

/* Messages of a commit that began before the first take are not in the feed. */
static void test_wanted_while_a_commit_is_under_way(void **state)
{
    struct term_feed feed;
    struct term_batch batch;
    (void)state;
    term_feed_open(&feed);
    add(&feed, message_of(1, 1));
    term_feed_seal(&feed);
    assert_false(term_feed_take(&feed, &batch));
    add(&feed, message_of(1, 2));
    term_feed_commit(&feed);
    assert_false(term_feed_take(&feed, &batch));
    commit(&feed);
    assert_false(term_feed_take(&feed, &batch));
    add(&feed, message_of(1, 3));
    commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 1);
    assert_int_equal(batch.spans[0].first_id, 3);
    term_batch_close(&batch);
    term_feed_close(&feed);
}

/* Every other message is of another topic: each is a span. */
static void add_many(struct term_feed *feed, uint64_t *id, size_t bytes)
{
    for (size_t i = 0; i < bytes / sizeof(struct term_span); i++, ++*id)
        add(feed, message_of(1 + *id % 2, *id));
}

static void test_beyond_its_bound_it_says_that_it_lacks_some(void **state)
{
    struct term_feed feed;
    struct term_batch batch;
    uint64_t id = 1;
    (void)state;
    begin(&feed);
    /* Over several commits; in one; and then it is well again. */
    for (int i = 0; i < 3; i++) {
        add_many(&feed, &id, BOUND_TERM_FEED_BYTES / 2);
        commit(&feed);
    }
    assert_false(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count * sizeof *batch.spans, BOUND_TERM_FEED_BYTES);
    term_batch_close(&batch);
    add_many(&feed, &id, 2 * BOUND_TERM_FEED_BYTES);
    assert_true(feed.pending.span_capacity * sizeof *batch.spans <= 4 * BOUND_TERM_FEED_BYTES);
    commit(&feed);
    assert_false(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 0);
    add(&feed, message_of(1, id));
    commit(&feed);
    assert_true(term_feed_take(&feed, &batch));
    assert_int_equal(batch.span_count, 1);
    term_batch_close(&batch);
    term_feed_close(&feed);
}

/* ---- With a store and an index ---- */

struct house {
    struct fixture fixture;
    struct index *index;
    char directory[64];
    struct encoder entry;
};

enum { PLAIN = 1, RICH = 2 }; /* Topics: without indexed fields, and with. */

static void house_open(struct house *house)
{
    struct command_init init = {.id_space = 7};
    struct topic_options plain = fixture_topic("plain");
    struct topic_options rich = fixture_topic("rich");
    struct encoder fields = {0};
    struct error error = {0};
    uint32_t count;
    *house = (struct house){.index = NULL};
    fixture_open(&house->fixture);
    fixture_make_directory(house->directory);
    text_list_add(&fields, slice_text("/a"));
    rich.indexed_fields = encoder_slice(&fields);
    command_init_encode(&house->entry, 1000, &init);
    command_topic_create_encode(&house->entry, 1000, &plain);
    command_topic_create_encode(&house->entry, 1000, &rich);
    fixture_apply(&house->fixture, &house->entry, &count);
    fixture_commit(&house->fixture);
    expect_ok(index_open(house->directory, FIXTURE_MAP_BYTES, &house->index, &error), &error);
    encoder_close(&fields);
}

static void house_close(struct house *house)
{
    index_close(house->index);
    fixture_remove_directory(house->directory);
    encoder_close(&house->entry);
    fixture_close(&house->fixture);
}

static void publish(struct house *house, uint32_t topic_id, uint32_t messages)
{
    uint32_t count;
    encode_messages(&house->entry, 2000, topic_id, messages, "{\"a\":\"find this payload\"}");
    fixture_apply(&house->fixture, &house->entry, &count);
    fixture_commit(&house->fixture);
}

/* Until nothing is left, as the indexer does. */
static int step(struct house *house)
{
    struct error error = {0};
    bool more = true;
    int rc = 0;
    while (rc == 0 && more)
        rc = index_step(house->index, house->fixture.store, &more, &error);
    return rc;
}

/* Bodies that were spoiled in the meantime are noticed by whoever reads them: of a topic with
 * indexed fields, that is the index. */
static void test_the_index_reads_no_message_in_vain(void **state)
{
    struct house house;
    (void)state;
    house_open(&house);
    assert_int_equal(step(&house), 0);
    publish(&house, PLAIN, 5);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), 5);
    publish(&house, PLAIN, 5);
    fixture_flip(&house.fixture, slice_text("find this payload"), 3);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), 10);
    assert_false(store_damage(house.fixture.store, NULL));
    publish(&house, RICH, 5);
    fixture_flip(&house.fixture, slice_text("find this payload"), 3);
    assert_int_equal(step(&house), 0);
    assert_true(store_damage(house.fixture.store, NULL));
    house_close(&house);
}

/* More than a step takes in, before the feed begins and where it has a gap. */
static void test_the_index_comes_to_the_end(void **state)
{
    enum { MANY = 20 * 1000 };
    struct house house;
    (void)state;
    house_open(&house);
    publish(&house, PLAIN, MANY);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), MANY);
    publish(&house, RICH, MANY);
    publish(&house, PLAIN, MANY);
    publish(&house, RICH, MANY);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), 4 * MANY);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), 4 * MANY + 1);
    house_close(&house);
}

static void test_a_commit_between_two_steps_is_indexed(void **state)
{
    enum { MANY = 20 * 1000 };
    struct house house;
    bool more;
    (void)state;
    house_open(&house);
    assert_int_equal(step(&house), 0);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    publish(&house, RICH, MANY);
    assert_int_equal(index_step(house.index, house.fixture.store, &more, NULL), 0);
    assert_true(more);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), MANY + 2);
    house_close(&house);
}

/* One step ends in the middle of messages that both the store and the feed tell of: what was read
 * is not taken from the feed again. */
static void test_no_term_is_taken_twice(void **state)
{
    enum { STEP = 8192, KEYED = 20 };
    struct house house;
    struct message keyed = {.topic_id = PLAIN, .key = slice_text("k"), .payload = slice_text("{}")};
    (void)state;
    house_open(&house);
    assert_int_equal(step(&house), 0);
    publish(&house, PLAIN, 1);
    encode_messages(&house.entry, 2000, RICH, STEP - KEYED / 2, "{}");
    size_t begun = command_messages_begin(&house.entry, 2000, KEYED);
    for (int i = 0; i < KEYED; i++)
        message_encode(&house.entry, &keyed);
    command_end(&house.entry, begun);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    assert_int_equal(index_upto(house.index), 1 + STEP + KEYED / 2 + 1);
    house_close(&house);
}

static bool may_lag(const struct house *house)
{
    return index_may_lag(house->index, house->fixture.store);
}

static void change_fields(struct house *house, const char *pointer)
{
    struct command_topic_update update = {.topic_id = RICH, .options = fixture_topic("rich")};
    struct encoder fields = {0};
    if (pointer != NULL)
        text_list_add(&fields, slice_text(pointer));
    update.options.indexed_fields = encoder_slice(&fields);
    command_topic_update_encode(&house->entry, 2000, &update);
    encoder_close(&fields);
    fixture_apply(&house->fixture, &house->entry, &(uint32_t){0});
    fixture_commit(&house->fixture);
}

static void test_the_index_lags_only_while_searches_can_do_without_it(void **state)
{
    struct house house;
    (void)state;
    house_open(&house);
    change_fields(&house, NULL);
    assert_int_equal(step(&house), 0);
    assert_false(may_lag(&house)); /* It is empty. */
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    assert_true(may_lag(&house));
    index_damaged(house.index);
    assert_false(may_lag(&house));
    assert_int_equal(step(&house), 0);
    assert_true(may_lag(&house));
    change_fields(&house, "/a");
    assert_false(may_lag(&house));
    assert_int_equal(step(&house), 0);
    assert_false(may_lag(&house));
    house_close(&house);
}

/* These messages have no terms, but a new process must read them all. */
static void test_the_lag_is_bounded_in_messages_and_bytes(void **state)
{
    static char large[64 * 1024];
    struct house house;
    bool more;
    (void)state;
    house_open(&house);
    change_fields(&house, NULL);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    publish(&house, PLAIN, 60000);
    assert_true(may_lag(&house));
    memset(large, '1', sizeof large - 1);
    encode_messages(&house.entry, 2000, PLAIN, 100, large);
    publish(&house, PLAIN, 1);
    assert_false(may_lag(&house));
    index_close(house.index);
    fixture_reopen(&house.fixture);
    assert_int_equal(index_open(house.directory, FIXTURE_MAP_BYTES, &house.index, NULL), 0);
    do {
        assert_false(may_lag(&house));
        assert_int_equal(index_step(house.index, house.fixture.store, &more, NULL), 0);
    } while (more);
    assert_true(may_lag(&house));
    house_close(&house);
}

/* Otherwise more could gather than the recent terms hold. */
static void test_each_term_counts_as_work(void **state)
{
    struct term_feed feed;
    (void)state;
    term_feed_open(&feed);
    add(&feed, (struct message){.topic_id = 1, .id = 1, .key = slice_text("a")});
    assert_int_equal(atomic_load(&feed.work), 2);
    term_feed_close(&feed);
}

static void test_the_index_lags_less_with_many_topics(void **state)
{
    struct house house;
    (void)state;
    house_open(&house);
    for (int i = 0; i < 1024; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        const struct topic_options topic = fixture_topic(name);
        command_topic_create_encode(&house.entry, 1000, &topic);
    }
    change_fields(&house, NULL);
    publish(&house, PLAIN, 1);
    assert_int_equal(step(&house), 0);
    assert_true(may_lag(&house));
    publish(&house, PLAIN, 16000);
    assert_false(may_lag(&house));
    house_close(&house);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_came_before_the_first_take_is_missed),
        cmocka_unit_test(test_spans_are_of_one_topic_without_a_gap),
        cmocka_unit_test(test_a_commit_brings_what_was_sealed),
        cmocka_unit_test(test_wanted_while_a_commit_is_under_way),
        cmocka_unit_test(test_beyond_its_bound_it_says_that_it_lacks_some),
        cmocka_unit_test(test_the_index_reads_no_message_in_vain),
        cmocka_unit_test(test_the_index_comes_to_the_end),
        cmocka_unit_test(test_a_commit_between_two_steps_is_indexed),
        cmocka_unit_test(test_no_term_is_taken_twice),
        cmocka_unit_test(test_the_index_lags_only_while_searches_can_do_without_it),
        cmocka_unit_test(test_the_lag_is_bounded_in_messages_and_bytes),
        cmocka_unit_test(test_each_term_counts_as_work),
        cmocka_unit_test(test_the_index_lags_less_with_many_topics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
