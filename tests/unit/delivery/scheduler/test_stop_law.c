/* The second half of the law of stops: no other message waits for a message that a user has stopped.
 * The simulation checks the first half, that no request begins for it (tests/sim/oracle_stop.h).
 *
 * Time is counted in ticks. In each, the reads and requests in flight end and one entry is applied.
 * Each law also runs with a mutant, and must then fail.
 *
 * POSTOFFICE_SEED=FIRST-LAST chooses the seeds. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/world.h"

#include "src/delivery/pipeline/pipeline_internal.h"
#include "storage/apply/apply.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SEEDS = 4, PUBLISHER = 1, TICK_MS = 2 };

static struct world world;

/* ---- Mutants ---- */

static enum mutant {
    ALL_RULES,
    PARKED_GO_FIRST, /* Parked messages take the whole window, although a discard stops them. */
    RELOADS_ALL,    /* The discard of a replayed message makes its publisher read all keys again. */
    COUNTS_AS_DEAD, /* The pipeline does not know that a discard has stopped the request. */
} mutant;

typeof(unpark_note_stop) __real_unpark_note_stop, __wrap_unpark_note_stop;
typeof(delivery_put_back) __real_delivery_put_back, __wrap_delivery_put_back;
typeof(pipeline_stop) __real_pipeline_stop, __wrap_pipeline_stop;

void __wrap_unpark_note_stop(struct pipeline *pipeline, const struct slot *slot, uint64_t now_ms)
{
    if (mutant != PARKED_GO_FIRST)
        __real_unpark_note_stop(pipeline, slot, now_ms);
}

int __wrap_delivery_put_back(struct store *store, struct publisher_state *publisher,
                             uint64_t position, struct delivery_row *row, struct error *error)
{
    if (mutant == RELOADS_ALL)
        store->reordered_id = publisher->id;
    return __real_delivery_put_back(store, publisher, position, row, error);
}

bool __wrap_pipeline_stop(struct pipeline *pipeline, uint64_t position, bool is_discarded,
                          uint64_t now_ms)
{
    return __real_pipeline_stop(pipeline, position, is_discarded && mutant != COUNTS_AS_DEAD,
                                now_ms);
}

/* ---- Worlds ---- */

static void begin(uint64_t seed, struct publisher_options options)
{
    world_open(&world, seed);
    world.steady = true;
    world_publisher_with(&world, world_topic(&world), &options);
}

static void tick(void)
{
    world_finish_all(&world);
    world_run(&world);
    world_apply(&world);
    world_run(&world);
    world_wait(&world, TICK_MS);
}

static void check_law(bool (*holds)(uint64_t seed), enum mutant broken)
{
    const struct seeds seeds = seeds_chosen(SEEDS);
    mutant = ALL_RULES;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++)
        if (!holds(seed))
            fail_msg("seed %lu", (unsigned long)seed);
    mutant = broken;
    for (uint64_t seed = 1; holds(seed); seed++)
        assert_true(seed < SEEDS);
}

/* ---- A large discard ---- */

enum { BLOCKED_KEYS = 2000, PARKED_EACH = 2, BACKLOG = BLOCKED_KEYS * (1 + PARKED_EACH) };
enum { AT_ONCE = 250, NEW_MESSAGES = 4, NEW_TICKS_MAX = 40 };

/* Publishes one message for each of the keys with the numbers from `first` on. */
static void publish(uint32_t first, uint32_t count, uint64_t *ret_keys)
{
    struct encoder command = {};
    size_t begun = command_messages_begin(&command, world.now_ms, count);
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", first + i);
        message_encode(&command, &(struct message){.topic_id = TOPIC,
                                                   .key = slice_text(key),
                                                   .payload = slice_text("1")});
        ret_keys[i] = key_hash(slice_text(key));
    }
    command_end(&command, begun);
    assert_int_equal(world_command_now(&world, &command).code, 0);
}

/* Does a leader's work for the next messages of these keys: the first of each key fails, and the others
 * are parked. Real failures would open the circuit long before there are so many. */
static void add_to_backlog(uint32_t first_key, bool fails)
{
    uint64_t keys[AT_ONCE], positions[AT_ONCE];
    struct outcome failures[AT_ONCE];
    struct command_grant grant = {.publisher_id = PUBLISHER,
                                  .from = world.position_last + 1,
                                  .upto = world.position_last + AT_ONCE,
                                  .examined = AT_ONCE,
                                  .open_count = fails ? AT_ONCE : 0,
                                  .open = positions,
                                  .open_keys = keys,
                                  .parked_count = fails ? 0 : AT_ONCE,
                                  .parked = positions,
                                  .parked_keys = keys};
    publish(first_key, AT_ONCE, keys);
    for (uint32_t i = 0; i < AT_ONCE; i++) {
        positions[i] = grant.from + i;
        failures[i] = (struct outcome){.position = positions[i],
                                       .state = DELIVERY_RETRYING,
                                       .attempt = {.class = ATTEMPT_HTTP_5XX, .status = 500},
                                       .next_attempt_ms = world.now_ms + 4000};
    }
    struct encoder command = {};
    command_grant_encode(&command, world.now_ms, &grant);
    assert_int_equal(world_command_now(&world, &command).code, 0);
    if (!fails)
        return;
    command = (struct encoder){};
    command_outcomes_encode(&command, world.now_ms,
                            &(struct command_outcomes){
                                .publisher_id = PUBLISHER, .count = AT_ONCE, .outcomes = failures});
    assert_int_equal(world_command_now(&world, &command).count, AT_ONCE);
}

static bool new_message_arrives(uint32_t key)
{
    publish(key, 1, &(uint64_t){0});
    const struct seen *seen = &world.seen[PUBLISHER][world.position_last];
    for (int i = 0; i < NEW_TICKS_MAX && seen->delivered == 0; i++)
        tick();
    return seen->delivered > 0;
}

/* The discard's first steps free every key, and its next ones are far away, as in a long backlog. */
static bool healthy_keys_pass_a_discard(uint64_t seed)
{
    static const uint32_t windows[] = {1, 2, 16, 64};
    begin(seed,
          (struct publisher_options){.ordering = ORDERING_KEY, .max_in_flight = windows[seed % 4]});
    for (uint32_t i = 0; i < BACKLOG; i += AT_ONCE)
        add_to_backlog(i % BLOCKED_KEYS, i < BLOCKED_KEYS);
    world_crash(&world);
    tick();
    uint32_t id =
        world_replay_start(&world, PUBLISHER, (struct replay_request){.action = REPLAY_DISCARD});
    for (uint32_t i = 0; i < BLOCKED_KEYS; i += AT_ONCE)
        assert_true(world_replay_step(&world, id, AT_ONCE));
    bool holds = true;
    for (uint32_t i = 0; holds && i < NEW_MESSAGES; i++) {
        if (i == NEW_MESSAGES / 2)
            world_crash(&world);
        for (uint64_t left = 10 + world_random(&world, 10); left > 0; left--)
            tick();
        holds = new_message_arrives(BLOCKED_KEYS + i);
    }
    if (holds) {
        while (world_replay_step(&world, id, AT_ONCE))
            continue;
        world_settle(&world);
        assert_int_equal(world_counts(&world, PUBLISHER).discarded, BACKLOG);
        assert_int_equal(world_sends(&world, PUBLISHER), NEW_MESSAGES);
    }
    world_close(&world);
    return holds;
}

static void test_healthy_keys_do_not_wait_for_a_large_discard(void **)
{
    check_law(healthy_keys_pass_a_discard, PARKED_GO_FIRST);
}

/* ---- Single discards ---- */

enum { REPLAYED_KEYS = 600, REPLAY_TICKS = 60, DISCARDS_A_TICK = 2 };
enum aim { AT_NOTHING, AT_WAITING, AT_FLYING };

/* Returns a position whose request is in flight, and not discarded yet; 0: none. */
static uint64_t one_in_flight(const bool *is_discarded)
{
    for (uint64_t p = 1; p <= REPLAYED_KEYS; p++)
        if (world.seen[PUBLISHER][p].undecided && world.seen[PUBLISHER][p].delivered == 1 &&
            !is_discarded[p])
            return p;
    return 0;
}

/* Returns how many requests an ordered replay makes in a fixed time, beside such discards. */
static uint32_t requests_beside_discards(uint64_t seed, enum aim aim)
{
    bool is_discarded[REPLAYED_KEYS + 1] = {};
    uint64_t waiting = REPLAYED_KEYS;
    begin(seed, (struct publisher_options){.ordering = ORDERING_KEY,
                                           .max_in_flight = 4 + (uint32_t)(seed % 4)});
    world_publish_each_key(&world, TOPIC, REPLAYED_KEYS);
    world_settle(&world);
    uint32_t id = world_replay_start(&world, PUBLISHER, (struct replay_request){});
    while (world_replay_step(&world, id, AT_ONCE))
        continue;
    if (seed % 2 == 0) /* Then some stopped requests fail, and their end carries out the stop. */
        world.receivers[PUBLISHER] = RECEIVER_PICKY;
    for (int i = 0; i < REPLAY_TICKS; i++) {
        tick();
        for (int k = 0; k < DISCARDS_A_TICK; k++) {
            uint64_t position = aim == AT_FLYING    ? one_in_flight(is_discarded)
                                : aim == AT_WAITING ? waiting--
                                                    : 0;
            is_discarded[position] = true;
            /* Position 0 is refused, but has the proposals applied as often as in the other runs. */
            world_decide(&world, COMMAND_DISCARD, PUBLISHER, position);
            world_run(&world);
        }
    }
    uint32_t requests = world_sends(&world, PUBLISHER) - REPLAYED_KEYS;
    world_close(&world);
    return requests;
}

static bool replay_passes_discards(uint64_t seed)
{
    uint32_t undisturbed = requests_beside_discards(seed, AT_NOTHING);
    uint32_t beside_waiting = requests_beside_discards(seed, AT_WAITING);
    uint32_t beside_flying = requests_beside_discards(seed, AT_FLYING);
    print_message("seed %lu: %u requests, and %u or %u beside discards\n", (unsigned long)seed,
                  undisturbed, beside_waiting, beside_flying);
    assert_true(undisturbed >= REPLAY_TICKS);
    return 2 * beside_waiting >= undisturbed && 2 * beside_flying >= undisturbed;
}

static void test_single_discards_do_not_starve_an_ordered_replay(void **)
{
    check_law(replay_passes_discards, RELOADS_ALL);
}

/* ---- Metrics ---- */

/* Returns the dead letters and ambiguous deliveries that the metrics count for one failing request. */
static uint64_t counted_as_failed(enum guarantee guarantee, bool is_discarded)
{
    enum { FAILING = 7 }; /* For RECEIVER_PICKY. */
    begin(1, (struct publisher_options){.guarantee = guarantee, .max_attempts = 1});
    world.stuck = FAILING;
    world_publish(&world, TOPIC, FAILING);
    world_run_for(&world, 100);
    assert_int_equal(world.seen[PUBLISHER][FAILING].sends, 1);
    if (is_discarded)
        world_decide(&world, COMMAND_DISCARD, PUBLISHER, FAILING);
    world.stuck = 0;
    world.receivers[PUBLISHER] = guarantee == AT_MOST_ONCE ? RECEIVER_SILENT : RECEIVER_PICKY;
    world_settle(&world);
    const struct publisher_counts counts = world_counts(&world, PUBLISHER);
    assert_int_equal(counts.discarded, is_discarded);
    assert_int_equal(counts.dead + counts.ambiguous, !is_discarded);
    assert_int_equal(world.seen[PUBLISHER][FAILING].sends, 1);
    const struct delivery_metrics metrics = *world_statistics(&world, PUBLISHER).metrics;
    world_close(&world);
    return metrics.dead + metrics.ambiguous;
}

static void test_a_stopped_request_that_fails_is_no_dead_letter_in_the_metrics(void **)
{
    mutant = ALL_RULES;
    assert_int_equal(counted_as_failed(AT_LEAST_ONCE, false), 1);
    assert_int_equal(counted_as_failed(AT_LEAST_ONCE, true), 0);
    assert_int_equal(counted_as_failed(AT_MOST_ONCE, true), 1); /* Its outcome is still unknown. */
    mutant = COUNTS_AS_DEAD;
    assert_int_equal(counted_as_failed(AT_LEAST_ONCE, true), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_healthy_keys_do_not_wait_for_a_large_discard),
        cmocka_unit_test(test_single_discards_do_not_starve_an_ordered_replay),
        cmocka_unit_test(test_a_stopped_request_that_fails_is_no_dead_letter_in_the_metrics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
