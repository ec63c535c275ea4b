/* What it costs to learn whether a target keeps its connections, in simulated time. */
#include "src/targets/client/reuse.h"

#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SEEDS = 200, HOUR_MS = 3600 * 1000 };

struct target {
    uint32_t answers; /* On one connection, before it closes silently. */
    bool closes_late; /* After a probe has ended. */
};

/* Sends one request at a time, and always loses the race with a close. */
struct sender {
    struct reuse reuse;
    uint64_t random;
    uint64_t now_ms;
    uint64_t passes_at_ms; /* 0: no probe will pass. */
    uint32_t answers;      /* On the kept connection; 0: there is none. */
    uint32_t broken;
    uint32_t without_reuse;
};

static void send_one(struct sender *sender, struct target target)
{
    struct reuse *reuse = &sender->reuse;
    if (reuse->is_off) {
        sender->without_reuse++;
        if (!reuse_wants_probe(reuse, sender->now_ms))
            return;
        uint64_t at_ms = reuse_begin_probe(reuse, sender->now_ms);
        sender->passes_at_ms = target.answers > 1 || target.closes_late ? at_ms : 0;
    } else if (sender->answers >= target.answers) {
        sender->answers = 0;
        sender->broken++;
        reuse_broke(reuse);
    } else if (sender->answers++ > 0) {
        reuse_answered(reuse);
    }
}

static void run(struct sender *sender, struct target target, uint64_t for_ms)
{
    sender->broken = 0;
    sender->without_reuse = 0;
    for (uint64_t end_ms = sender->now_ms + for_ms; sender->now_ms < end_ms;) {
        sender->now_ms += random_below(&sender->random, 200);
        if (sender->passes_at_ms != 0 && sender->passes_at_ms <= sender->now_ms) {
            sender->passes_at_ms = 0;
            reuse_probe_passed(&sender->reuse);
        }
        send_one(sender, target);
    }
}

static void test_each_change_of_a_target_is_learned_once(void **state)
{
    (void)state;
    for (uint64_t seed = random_seed(1), i = 0; i < SEEDS; i++) {
        struct sender sender = {.random = seed + i};
        for (int phase = 0; phase < 4; phase++) {
            uint32_t closing_ms = 5000 + ((uint32_t)HOUR_MS >> random_below(&sender.random, 16));
            run(&sender, (struct target){.answers = 1}, closing_ms);
            assert_in_range(sender.broken, 1, phase == 0 ? 1 : 1 + REUSE_BREAKS_ALLOWED);
            /* Reuse is back after about as long as it was off, and rare breaks do not end it. */
            struct target keeps = {.answers = 2 + random_below(&sender.random, 100)};
            run(&sender, keeps,
                10000 + (closing_ms < REUSE_BACKOFF_MS_MAX ? closing_ms : REUSE_BACKOFF_MS_MAX));
            run(&sender, keeps, 60 * 1000);
            assert_true(sender.broken > 0);
            assert_int_equal(sender.without_reuse, 0);
        }
    }
}

static void test_a_target_that_misleads_probes_is_probed_rarely(void **state)
{
    (void)state;
    const struct target late = {.answers = 1, .closes_late = true};
    struct sender sender = {.random = random_seed(1)};
    run(&sender, late, HOUR_MS);
    run(&sender, late, HOUR_MS);
    assert_in_range(sender.broken, 1, HOUR_MS / REUSE_BACKOFF_MS_MAX + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_change_of_a_target_is_learned_once),
        cmocka_unit_test(test_a_target_that_misleads_probes_is_probed_rarely),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
