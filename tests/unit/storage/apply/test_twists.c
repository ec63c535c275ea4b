/* One rule of the naive model is broken at a time, and the comparison with the store must
 * notice. */
#include "tests/unit/storage/trial.h"

#include "base/memory.h"

#include <stdlib.h>

enum { STEPS = 700, HISTORIES = 32 };

/* What it takes to break some of the rules is rare: several histories. */
static bool notices(struct trial *trial, enum naive_twist twist, uint64_t seed, char *words,
                    size_t words_size)
{
    bool noticed = false;
    for (uint64_t history = 0; !noticed && history < HISTORIES; history++) {
        trial_open(trial, seed + history, twist);
        /* From level 6 on, the rule for filters hides this one. */
        trial->level = twist == TWIST_DISCARDED_AWAITS_TURN ? 5 : 0;
        for (uint32_t i = 1; !noticed && i <= STEPS; i++)
            noticed = !trial_step(trial, false, words, words_size);
        trial_close(trial);
    }
    return noticed;
}

static void test_comparison_notices_broken_rules(void **state)
{
    uint64_t seed = random_seed(99);
    struct trial *trial = memory_new(sizeof *trial);
    char words[200];
    (void)state;
    for (int twist = TWIST_NONE + 1; twist < TWIST_COUNT; twist++) {
        if (!notices(trial, (enum naive_twist)twist, seed, words, sizeof words))
            fail_msg("broken rule %d was not noticed", twist);
        print_message("broken rule %d: %s\n", twist, words);
    }
    free(trial);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_comparison_notices_broken_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
