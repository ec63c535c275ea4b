/* A follower with a random lag, and a leader whose answers come late or never. */
#include "src/replication/read_index.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STEPS = 4000, STEP_US = 500, SEEDS = 200, LAG_MAX = 100, TRIP_MAX = 40 };

struct world {
    unsigned random;
    unsigned lag;     /* In steps, as the next. */
    unsigned trip;    /* A question is answered after so long. */
    unsigned lost_in; /* One of so many gets no answer; 0: none. */
    uint64_t acknowledged[STEPS];
    struct read_index read;
    unsigned asked_step;
    unsigned questions;
};

static unsigned below(struct world *world, unsigned bound)
{
    return (unsigned)rand_r(&world->random) % bound;
}

static uint64_t time_of(unsigned step)
{
    return (step + UINT64_C(1)) * STEP_US;
}

static void answer_if_due(struct world *world, unsigned step)
{
    if (!world->read.is_asking || step < world->asked_step + world->trip)
        return;
    unsigned arrived = world->asked_step + below(world, world->trip + 1);
    if (world->lost_in != 0 && below(world, world->lost_in) == 0)
        read_index_failed(&world->read);
    else
        read_index_answered(&world->read, world->acknowledged[arrived]);
}

/* A request comes at each step. Returns the longest wait, in steps. */
static unsigned run(struct world *world)
{
    unsigned oldest = 0, longest = 0;
    for (unsigned step = 0; step < STEPS; step++) {
        world->acknowledged[step] =
            (step > 0 ? world->acknowledged[step - 1] : 0) + below(world, 3);
        uint64_t applied = step < world->lag ? 0 : world->acknowledged[step - world->lag];
        answer_if_due(world, step);
        while (oldest <= step && read_index_is_current(&world->read, time_of(oldest), applied))
            assert_true(applied >= world->acknowledged[oldest++]);
        if (step + 1 - oldest > longest)
            longest = step + 1 - oldest;
        if (read_index_ask(&world->read, time_of(step))) {
            world->asked_step = step;
            world->questions++;
        }
    }
    return longest;
}

static struct world world_of(unsigned seed)
{
    struct world world = {.random = seed};
    world.lag = below(&world, LAG_MAX);
    world.trip = 1 + below(&world, TRIP_MAX);
    return world;
}

static void test_a_current_follower_has_all_that_was_acknowledged_before(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct world world = world_of(seed);
        world.lost_in = 3;
        assert_true(run(&world) < STEPS / 2);
    }
}

static void test_a_request_waits_for_two_rounds_at_most(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct world world = world_of(seed);
        unsigned round = world.trip + world.lag + READ_INDEX_INTERVAL_US / STEP_US;
        assert_in_range(run(&world), 1, 2 * round);
    }
}

static void test_a_near_leader_is_asked_once_an_interval(void **state)
{
    (void)state;
    struct world world = {.trip = 1};
    run(&world);
    assert_in_range(world.questions, 1, STEPS * STEP_US / READ_INDEX_INTERVAL_US);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_current_follower_has_all_that_was_acknowledged_before),
        cmocka_unit_test(test_a_request_waits_for_two_rounds_at_most),
        cmocka_unit_test(test_a_near_leader_is_asked_once_an_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
