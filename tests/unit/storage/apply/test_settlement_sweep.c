/* The sweep of `done` in a store that is not cached. The test stands in for the thread's counters,
 * by which every page comes from the disk. */
#include "tests/unit/storage/story.h"

#include "storage/apply/machine.h"

#include <sys/resource.h>

enum { KEPT = 30000, REMOVED = 1000, AT_ONCE = 10, PAGES_PER_CHECK = 32, COMMITS_MAX = 100 };

static long faults;

int getrusage(__rusage_who_t who, struct rusage *usage)
{
    (void)who;
    faults += PAGES_PER_CHECK;
    *usage = (struct rusage){.ru_majflt = faults};
    return 0;
}

static void deliver(struct story *story, uint64_t from, uint64_t upto)
{
    uint64_t open[AT_ONCE];
    for (; from <= upto; from += AT_ONCE) {
        for (uint32_t i = 0; i < AT_ONCE; i++)
            open[i] = from + i;
        encode_messages(&story->entry, 1000, 1, AT_ONCE, "1");
        story_tell(story);
        encode_grant(&story->entry, 1000, 1, from, from + AT_ONCE - 1, AT_ONCE, open, AT_ONCE);
        assert_int_equal(story_tell(story).code, 0);
        for (uint32_t i = 0; i < AT_ONCE; i++)
            story_outcome(story, 1000, open[i], DELIVERY_DELIVERED);
    }
}

/* The outdated entries lie behind many that are valid. */
static void begin(struct story *story)
{
    const struct command_expire expire = {
        .topic_id = 1, .from = KEPT + 1, .upto = UINT64_MAX, .cutoff_ms = 2000};
    story_begin(story, ORDERING_NONE, POISON_DEAD_LETTER);
    deliver(story, 1, KEPT + REMOVED);
    fixture_commit(&story->fixture);
    command_expire_encode(&story->entry, 2000, &expire);
    assert_int_equal(story_tell(story).count, REMOVED);
}

/* Returns the number of pages for which a commit has waited. */
static long commit(struct story *story, uint64_t *ret_runs)
{
    encode_messages(&story->entry, 2000, 1, 1, "1");
    story_tell(story);
    assert_int_equal(
        record_count(&story->fixture.store->transaction, DATABASE_SETTLED, ret_runs, NULL), 0);
    long before = faults;
    fixture_commit(&story->fixture);
    return faults - before;
}

static void test_a_commit_waits_for_few_pages_and_later_ones_do_the_rest(void **state)
{
    struct story story;
    uint64_t runs = 0;
    (void)state;
    begin(&story);
    assert_in_range(commit(&story, &runs), 1, 3 * PAGES_PER_CHECK);
    for (int i = 0; i < COMMITS_MAX; i++)
        commit(&story, &runs);
    assert_int_equal(runs, KEPT / RUN_SETTLEMENTS_MAX);
    story_end(&story);
}

static void test_a_sweep_that_is_far_behind_catches_up_all_the_same(void **state)
{
    struct story story;
    uint64_t runs = 0;
    (void)state;
    begin(&story);
    settlements_undo(&story.fixture.store->settlements, UINT32_MAX);
    commit(&story, &runs);
    commit(&story, &runs);
    assert_int_equal(runs, KEPT / RUN_SETTLEMENTS_MAX);
    story_end(&story);
}

static uint64_t oldest_position(struct story *story)
{
    struct transaction transaction;
    struct cursor cursor;
    struct settlement_run run;
    assert_int_equal(
        transaction_begin(story->fixture.store->environment, false, &transaction, NULL), 0);
    assert_int_equal(
        cursor_open_at(&transaction, DATABASE_SETTLED, slice_of(NULL, 0), &cursor, NULL), 0);
    assert_int_equal(settlement_run_decode(cursor.key, cursor.content, &run), 0);
    uint64_t position = settlement_run_at(&run, 0).position;
    cursor_close(&cursor);
    transaction_abort(&transaction);
    return position;
}

/* Going round would first examine all the valid runs that follow. */
static void test_what_retention_outdates_is_removed_first(void **state)
{
    const struct command_expire expire = {
        .topic_id = 1, .from = 1, .upto = REMOVED, .cutoff_ms = 2000};
    struct story story;
    uint64_t runs = 0;
    (void)state;
    begin(&story);
    commit(&story, &runs);
    command_expire_encode(&story.entry, 2000, &expire);
    assert_int_equal(story_tell(&story).count, REMOVED);
    for (int i = 0; i < REMOVED / RUN_SETTLEMENTS_MAX; i++)
        commit(&story, &runs);
    assert_int_equal(oldest_position(&story), REMOVED + 1);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_commit_waits_for_few_pages_and_later_ones_do_the_rest),
        cmocka_unit_test(test_a_sweep_that_is_far_behind_catches_up_all_the_same),
        cmocka_unit_test(test_what_retention_outdates_is_removed_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
