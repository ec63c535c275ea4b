/* Random commands, the store and the naive model side by side.
 *
 * After each entry everything that the queries tell must equal what the arrays say. A second store
 * takes the same entries, also while it commits, and crashes in between: its state hash must be the
 * same. That the comparison notices something: test_twists.c.
 *
 * Finds a wrong counter or state, a redelivery without the duplicate flag, and changes that are
 * lost because they were applied during an LMDB commit. */
#include "tests/unit/storage/trial.h"

#include <stdlib.h>

enum { STEPS = 1500, DEEP_EVERY = 250 };

static void expect_whole(struct fixture *fixture)
{
    struct error error = {0};
    struct verify_report report;
    struct view *view;
    expect_ok(view_begin(fixture->store, &view, &error), &error);
    expect_ok(verify_all(view, &report, &error), &error);
    view_end(view);
}

static void expect_nothing_left(struct trial *trial)
{
    struct error error = {0};
    struct view *view;
    char words[200];
    trial_purge(trial);
    expect_ok(view_begin(trial->first.store, &view, &error), &error);
    if (!naive_nothing_left(trial->naive, view, words, sizeof words))
        fail_msg("%s", words);
    view_end(view);
    arena_close(&trial->first.arena);
}

/* ---- Tests ---- */

static void compare(uint32_t level, uint32_t steps)
{
    uint64_t seed = random_seed(20240607);
    struct trial *trial = memory_new(sizeof *trial);
    char words[200];
    trial_open(trial, seed, TWIST_NONE);
    trial->level = level;
    trial->packs = level >= FEATURE_LEVEL_BLOCKS;
    trial->collapses = level == FEATURE_LEVEL_KNOWN;
    for (uint32_t i = 1; i <= steps; i++) {
        bool deep = i % DEEP_EVERY == 0;
        if (!trial_step(trial, deep, words, sizeof words))
            fail_msg("step %u: %s", i, words);
        if (deep)
            expect_whole(&trial->first);
    }
    print_message("%llu messages, %u publishers, %u crashes\n",
                  (unsigned long long)trial->naive->sequence, trial->naive->publisher_count,
                  trial->crashes);
    assert_int_equal(trial->packed > 0, trial->packs);
    fixture_commit(&trial->second);
    expect_whole(&trial->second);
    expect_nothing_left(trial);
    trial_close(trial);
    free(trial);
}

static void test_store_equals_naive_model(void **state)
{
    (void)state;
    compare(0, STEPS);
}

static void test_the_newest_level_with_blocks(void **state)
{
    (void)state;
    compare(FEATURE_LEVEL_KNOWN, STEPS * 2 / 3);
}

/* Members of 0.4.0 may apply the same entries. */
static void test_level_5_stays_as_it_was(void **state)
{
    (void)state;
    compare(5, STEPS / 3);
}

/* Members of 0.5.0 may apply the same entries. */
static void test_level_6_stays_as_it_was(void **state)
{
    (void)state;
    compare(6, STEPS / 3);
}

/* Members of 0.6.0 may apply the same entries. */
static void test_level_7_stays_as_it_was(void **state)
{
    (void)state;
    compare(7, STEPS / 3);
}

/* Members of 1.0.0 may apply the same entries. */
static void test_level_8_stays_as_it_was(void **state)
{
    (void)state;
    compare(8, STEPS / 3);
}

/* Members of 3.0.0 may apply the same entries. */
static void test_level_14_stays_as_it_was(void **)
{
    compare(14, STEPS / 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_store_equals_naive_model),
        cmocka_unit_test(test_the_newest_level_with_blocks),
        cmocka_unit_test(test_level_5_stays_as_it_was),
        cmocka_unit_test(test_level_6_stays_as_it_was),
        cmocka_unit_test(test_level_7_stays_as_it_was),
        cmocka_unit_test(test_level_8_stays_as_it_was),
        cmocka_unit_test(test_level_14_stays_as_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
