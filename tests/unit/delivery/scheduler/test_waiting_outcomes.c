/* A law: nothing waits behind an outcome that waits for the next entry. Whenever only such outcomes
 * are left, applying them must cause no request, read or command, and must not end a drain. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SEEDS = 40, EVENTS = 150 };

struct counts {
    uint32_t waits;
    uint32_t violations;
};

static struct publisher_options any_options(struct world *world)
{
    static const enum ordering orderings[] = {ORDERING_NONE, ORDERING_KEY, ORDERING_STRICT};
    struct publisher_options options = {.ordering = orderings[world_random(world, 3)]};
    options.max_in_flight = 1 + (uint32_t)world_random(world, 2) * 7;
    options.expire_after_seconds = world_random(world, 4) == 0 ? 5 : 0;
    return options;
}

static void do_all_but_waiting_outcomes(struct world *world)
{
    for (;;) {
        world_run(world);
        if (!STAILQ_EMPTY(&world->proposals) && !world_outcomes_wait(world))
            world_apply(world);
        else if (!world_finish_one(world))
            return;
    }
}

static void check(struct world *world, struct counts *counts)
{
    do_all_but_waiting_outcomes(world);
    if (!world_outcomes_wait(world))
        return;
    counts->waits++;
    world_apply(world);
    world_run(world);
    counts->violations += !STAILQ_EMPTY(&world->proposals) || !LIST_EMPTY(&world->calls) ||
                          world->restrictions.draining;
}

static void do_anything(struct world *world, uint32_t publisher)
{
    switch (world_random(world, 8)) {
    case 0:
        world->fail = world_random(world, 4) == 0;
        break;
    case 1:
        world_update(world, publisher, &world->options[publisher]);
        break;
    case 2:
        world->restrictions.draining = world_random(world, 4) == 0;
        scheduler_restricted(world->scheduler);
        break;
    case 3:
        world_wait(world, world_random(world, 3000));
        break;
    case 4:
        do_all_but_waiting_outcomes(world);
        break;
    default:
        world_publish_keyed(world, TOPIC, 1 + (uint32_t)world_random(world, 3));
        world_run(world);
        world_apply(world);
        world_run(world);
    }
}

static void run(uint64_t seed, bool ignores_hurry, struct counts *counts)
{
    static struct world world;
    world_open(&world, seed);
    world.steady = true;
    world.ignores_hurry = ignores_hurry;
    const struct publisher_options options = any_options(&world);
    uint32_t publisher = world_publisher_with(&world, world_topic(&world), &options);
    for (int i = 0; i < EVENTS; i++) {
        do_anything(&world, publisher);
        if (world_random(&world, 2) == 0)
            check(&world, counts);
    }
    world_close(&world);
}

static void test_nothing_waits_behind_a_waiting_outcome(void **state)
{
    struct seeds seeds = seeds_chosen(SEEDS);
    struct counts counts = {0};
    (void)state;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        run(seed, false, &counts);
        if (counts.violations > 0)
            fail_msg("POSTOFFICE_SEED=%llu: something has waited", (unsigned long long)seed);
    }
    assert_true(counts.waits > seeds.last - seeds.first);
}

static void test_the_law_fails_if_nothing_ends_a_wait(void **state)
{
    struct counts counts = {0};
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS && counts.violations == 0; seed++)
        run(seed, true, &counts);
    assert_true(counts.violations > 0);
}

/* A crash would make the delivery ambiguous. */
static void test_a_success_of_at_most_once_does_not_wait(void **state)
{
    struct world *world = *state;
    world->steady = true;
    world_publisher_with(world, TOPIC, &(struct publisher_options){.guarantee = AT_MOST_ONCE});
    world_publish(world, TOPIC, 1);
    do_all_but_waiting_outcomes(world);
    assert_int_equal(world_counts(world, 1).delivered, 1);
}

static void test_a_failure_among_successes_does_not_wait(void **state)
{
    struct world *world = *state;
    world->steady = true;
    uint32_t id = world_publisher(world, TOPIC, 8, 5);
    world_publish(world, TOPIC, 5);
    world_settle(world);
    world->receivers[id] = RECEIVER_HANGS;
    world_publish(world, TOPIC, 3);
    do_all_but_waiting_outcomes(world);
    assert_int_equal(world->open[id], 3);
    world->receivers[id] = RECEIVER_PICKY; /* The second of them fails. */
    world_finish_all(world);
    world_run(world);
    assert_false(STAILQ_EMPTY(&world->proposals));
    assert_false(world_outcomes_wait(world));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_waits_behind_a_waiting_outcome),
        cmocka_unit_test(test_the_law_fails_if_nothing_ends_a_wait),
        WORLD_TEST(test_a_success_of_at_most_once_does_not_wait, 1),
        WORLD_TEST(test_a_failure_among_successes_does_not_wait, 1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
