/* The law of progress: a healthy key's or publisher's new message is sent within a bounded time,
 * whatever is replayed, retried, discarded, erased or failing beside it. A replay goes on too.
 *
 * Decisions come faster than reads end, as on a real node, where a read waits for a commit.
 *
 * These are the exceptions:
 * - All keys wait while an ordered replay queues its messages, or a new order reaches the retries.
 * - A strict order is one key, and so is a publisher with collapse_seconds for its own decisions:
 *   "Keys wait with collapse_seconds" in docs/known-issues.md.
 * - A large message can wait for memory until silent targets time out (scheduler_loans.c).
 *
 * POSTOFFICE_SEED=FIRST-LAST chooses the seeds. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/world.h"

#include "src/delivery/pipeline/pipeline_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SEEDS = 12, REPLAYING = 1, NEIGHBOUR = 2, KEYS = 600 };
enum { TICK_MS = 2, DECISIONS_A_READ = 3, NEW_MS_MAX = 1000, REPLAY_MS_MAX = 12 * 1000 };

/* ---- Mutants ---- */

static enum mutant {
    ALL_RULES,
    RELOADS_ALL, /* Each changed key makes its publisher read all keys again. */
    READS_EACH,  /* A replayed key's next message is not read ahead. */
} mutant;

typeof(pipeline_key_changed) __real_pipeline_key_changed, __wrap_pipeline_key_changed;
typeof(turns_wanted) __real_turns_wanted, __wrap_turns_wanted;

void __wrap_pipeline_key_changed(struct pipeline *pipeline, uint64_t key, uint64_t now_ms)
{
    if (mutant == RELOADS_ALL)
        pipeline_decided(pipeline, now_ms);
    else
        __real_pipeline_key_changed(pipeline, key, now_ms);
}

uint32_t __wrap_turns_wanted(struct pipeline *pipeline)
{
    return mutant == READS_EACH ? 0 : __real_turns_wanted(pipeline);
}

/* ---- Histories ---- */

static void replay_all(struct world *world)
{
    uint32_t id = world_replay_start(world, REPLAYING, (struct replay_request){});
    while (world_replay_step(world, id, 256))
        continue;
}

static void erase(struct world *world, uint64_t id)
{
    const struct command_records records = {.topic_id = TOPIC, .count = 1, .ids = &id};
    struct encoder command = {};
    command_records_encode(&command, COMMAND_ERASE, world->now_ms, &records);
    (void)world_command_now(world, &command);
    scheduler_erased(world->scheduler, &records, world->now_ms);
}

/* Changes one of the later half of the keys, whose messages wait for the longest time. */
static void decide(struct world *world)
{
    uint64_t position = KEYS - world_random(world, KEYS / 2);
    uint64_t kind = world_random(world, 20);
    if (kind == 0)
        erase(world, position);
    else
        world_decide(world, kind == 1 ? COMMAND_DISCARD : COMMAND_RETRY, REPLAYING, position);
}

/* Ends the calls that are in flight, and then only decides until the next ones may end. */
static void tick(struct world *world)
{
    world_finish_all(world);
    for (int i = 0; i < DECISIONS_A_READ; i++) {
        world_run(world);
        world_apply(world);
        world_run(world);
        decide(world);
        world_wait(world, TICK_MS);
    }
}

static bool arrives(struct world *world, uint64_t position, uint32_t times, uint64_t within_ms)
{
    const struct seen *own = &world->seen[REPLAYING][position];
    const struct seen *other = &world->seen[NEIGHBOUR][position];
    uint64_t until_ms = world->now_ms + within_ms;
    while (world->now_ms < until_ms && (own->delivered < times || other->delivered == 0))
        tick(world);
    return own->delivered >= times && other->delivered > 0;
}

static bool holds(uint64_t seed)
{
    static struct world world;
    world_open(&world, seed);
    world.steady = true;
    world_topic(&world);
    struct publisher_options options = {.ordering = ORDERING_KEY,
                                        .max_in_flight = 2 + (uint32_t)world_random(&world, 3)};
    if (seed % 2 == 0)
        publisher_options_reset_in_flight(&options);
    world_publisher_with(&world, TOPIC, &options);
    options.ordering = (enum ordering)world_random(&world, 3);
    world_publisher_with(&world, TOPIC, &options);
    world_publish_each_key(&world, TOPIC, KEYS);
    world_settle(&world);
    /* One key's receiver hangs, and with a picky one every seventh key fails. */
    world.stuck = 2 + world_random(&world, 20);
    if (world_random(&world, 2) == 0)
        world.receivers[REPLAYING] = RECEIVER_PICKY;
    replay_all(&world);
    if (world_random(&world, 2) == 0)
        world_crash(&world);
    bool is_kept = true;
    for (int i = 0; is_kept && i < 3; i++) {
        if ((world.position_last + 1) % 7 == 0)
            world_publish(&world, TOPIC, 1);
        world_publish_each_key(&world, TOPIC, 1);
        is_kept = arrives(&world, world.position_last, 1, NEW_MS_MAX);
    }
    is_kept = is_kept && arrives(&world, KEYS / 2, 2, REPLAY_MS_MAX);
    world_close(&world);
    return is_kept;
}

/* Returns how often the store must commit for the replay of an order that has one or five keys. */
static uint32_t commits_of_replay(enum ordering ordering, enum ordering later)
{
    static struct world world;
    world_open(&world, 1);
    world.steady = true;
    world_topic(&world);
    world_publisher_with(&world, TOPIC,
                         &(struct publisher_options){.ordering = ordering, .max_in_flight = 16});
    world_publish_keyed(&world, TOPIC, KEYS);
    world_settle(&world);
    replay_all(&world);
    world_update(&world, REPLAYING,
                 &(struct publisher_options){.ordering = later, .max_in_flight = 16});
    world.forced_commits = 0;
    world_settle(&world);
    assert_int_equal(world_sends(&world, REPLAYING), 2 * KEYS);
    uint32_t commits = world.forced_commits;
    world_close(&world);
    return commits;
}

/* ---- Tests ---- */

static void test_new_messages_and_a_replay_go_on_beside_decisions(void **)
{
    const struct seeds seeds = seeds_chosen(SEEDS);
    mutant = ALL_RULES;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++)
        if (!holds(seed))
            fail_msg("seed %lu: a healthy key is held up", (unsigned long)seed);
    mutant = RELOADS_ALL;
    assert_false(holds(1));
}

static void test_the_replay_of_few_keys_needs_few_commits(void **)
{
    mutant = ALL_RULES;
    assert_in_range(commits_of_replay(ORDERING_STRICT, ORDERING_STRICT), 1, KEYS / 30);
    assert_in_range(commits_of_replay(ORDERING_KEY, ORDERING_KEY), 1, KEYS / 15);
    assert_in_range(commits_of_replay(ORDERING_KEY, ORDERING_STRICT), 1, KEYS / 15);
    mutant = READS_EACH;
    assert_in_range(commits_of_replay(ORDERING_STRICT, ORDERING_STRICT), KEYS / 2, 2 * KEYS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_messages_and_a_replay_go_on_beside_decisions),
        cmocka_unit_test(test_the_replay_of_few_keys_needs_few_commits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
