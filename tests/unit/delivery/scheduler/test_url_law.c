/* The law of the order by URL: no request begins while an earlier message of its URL is unsettled, so no
 * document goes back to an old version. And every backlog drains long before the hour after which a
 * deferred message is opened anyway. With ORDERING_KEY that applies to two messages if one has no key.
 * It runs on the real scheduler and store.
 *
 * A seed has failures, rejections, outages, discards, erasures, changes of the filter and of the URL,
 * pauses, new leaders, and reads and commits that take their time.
 *
 * POSTOFFICE_SEED=FIRST-LAST chooses the seeds. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/world.h"

#include "src/delivery/pipeline/pipeline_internal.h"
#include "storage/model/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

enum { SEEDS = 60, MUTANT_SEEDS = 200, MIRROR = 1, DOCUMENTS = 24, POSITIONS = 1024, CALLS = 128 };
enum { TICK_MS = 50, DISTURBED_TICKS = 200, DRAIN_MS = 20 * 60 * 1000 };

enum mutant { ALL_RULES, NO_HOLD, NO_LOAD, NO_PARKED, NO_CHECK, NO_WAKING, MUTANTS };

struct published {
    bool exists;
    uint32_t document;
    uint32_t key; /* 0: none. */
    uint32_t counted_failures;
};

struct request {
    struct target_result result;
    uint64_t position;
    uint64_t ends_ms;
};

static struct run {
    struct world world;
    enum mutant mutant;
    struct publisher_options options;
    bool is_disturbed;
    bool is_broken;
    bool is_paused;
    uint32_t documents;
    uint32_t keyless;  /* Of a hundred messages. */
    uint32_t failures; /* Of a hundred requests. */
    uint64_t outage_until_ms;
    uint64_t bad_position; /* It always gets 500. */
    struct published messages[POSITIONS];
    uint64_t arrived[POSITIONS * 16]; /* The positions that the receiver has carried out. */
    uint32_t arrived_count;
    struct request requests[CALLS];
    uint32_t request_count;
} run;

static uint64_t roll(uint64_t below)
{
    return world_random(&run.world, below);
}

/* ---- Mutants ---- */

typeof(urls_hold) __real_urls_hold, __wrap_urls_hold;
typeof(pipeline_take_urls) __real_pipeline_take_urls, __wrap_pipeline_take_urls;
typeof(urls_park) __real_urls_park, __wrap_urls_park;
typeof(urls_check) __real_urls_check, __wrap_urls_check;
typeof(urls_read_woken) __real_urls_read_woken, __wrap_urls_read_woken;

bool __wrap_urls_hold(const struct pipeline *pipeline, const struct slot *slot)
{
    return run.mutant != NO_HOLD && __real_urls_hold(pipeline, slot);
}

void __wrap_pipeline_take_urls(struct pipeline *pipeline, int code, const struct url_cursor *next,
                               const struct url_message *messages, uint32_t count, uint64_t now_ms)
{
    __real_pipeline_take_urls(pipeline, code, next, messages, run.mutant == NO_LOAD ? 0 : count,
                              now_ms);
}

void __wrap_urls_park(struct pipeline *pipeline, const struct prefetched *parked)
{
    if (run.mutant != NO_PARKED)
        __real_urls_park(pipeline, parked);
}

uint64_t __wrap_urls_check(struct pipeline *pipeline, uint64_t now_ms,
                           struct pipeline_effects *effects)
{
    return run.mutant == NO_CHECK ? 0 : __real_urls_check(pipeline, now_ms, effects);
}

bool __wrap_urls_read_woken(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                            struct due_range *range)
{
    return run.mutant != NO_WAKING && __real_urls_read_woken(pipeline, most, now_ms, range);
}

/* ---- The receiver ---- */

static void violate(const char *what, uint64_t position, uint64_t other)
{
    if (run.mutant == ALL_RULES)
        printf("position %lu %s %lu\n", (unsigned long)position, what, (unsigned long)other);
    run.is_broken = true;
}

static bool conflict(uint64_t one, uint64_t other)
{
    const struct published *a = &run.messages[one], *b = &run.messages[other];
    return a->document == b->document &&
           (run.options.ordering == ORDERING_URL || a->key == 0 || b->key == 0 || a->key == b->key);
}

static void on_send(void *, const struct delivery_send *send)
{
    uint64_t position = send->shared->position;
    assert_true(run.request_count < CALLS);
    for (uint32_t i = 0; i < run.request_count; i++)
        if (conflict(position, run.requests[i].position))
            violate("is in flight beside", position, run.requests[i].position);
    run.requests[run.request_count++] =
        (struct request){.result = {.publisher_id = send->publisher_id, .token = send->token},
                         .position = position,
                         .ends_ms = run.world.now_ms + TICK_MS * (1 + roll(roll(8) == 0 ? 30 : 3))};
}

static void ignore(void *, uint32_t)
{
}

static void carry_out(uint64_t position)
{
    for (uint32_t i = 0; i < run.arrived_count; i++)
        if (run.arrived[i] > position && conflict(position, run.arrived[i]))
            violate("arrives after", position, run.arrived[i]);
    assert_true(run.arrived_count < sizeof run.arrived / sizeof *run.arrived);
    run.arrived[run.arrived_count++] = position;
}

static uint16_t choose_status(uint64_t position)
{
    static const uint16_t failures[] = {500, 500, 502, 504, 429, 422};
    if (position == run.bad_position)
        return 500;
    if (run.world.now_ms < run.outage_until_ms)
        return 502;
    return run.is_disturbed && roll(100) < run.failures ? failures[roll(6)] : 200;
}

static void answer(struct request request)
{
    uint16_t status = choose_status(request.position);
    const struct attempt attempt = {.class = status == 200  ? ATTEMPT_OK
                                             : status < 500 ? ATTEMPT_HTTP_4XX
                                                            : ATTEMPT_HTTP_5XX,
                                    .status = status,
                                    .started_ms = run.world.now_ms - TICK_MS,
                                    .duration_ms = TICK_MS};
    if (status == 200 || status == 504)
        carry_out(request.position);
    request.result.attempt = &attempt;
    (void)scheduler_report(run.world.scheduler, &request.result, run.world.now_ms);
}

static void tick(uint64_t ms)
{
    struct world *world = &run.world;
    world_wait(world, ms);
    if (!run.is_disturbed || roll(4) != 0)
        world_apply(world);
    while ((!run.is_disturbed || roll(4) != 0) && world_finish_one(world))
        continue;
    for (uint32_t i = 0; i < run.request_count;) {
        const struct request request = run.requests[i];
        if (request.ends_ms > world->now_ms) {
            i++;
            continue;
        }
        memmove(run.requests + i, run.requests + i + 1, (--run.request_count - i) * sizeof request);
        answer(request);
    }
    world_run(world);
}

/* ---- What users do ---- */

static uint64_t publish_to(uint32_t document)
{
    struct encoder command = {};
    char key[16] = "", payload[80];
    uint32_t number =
        roll(100) < run.keyless ? 0 : 1 + (roll(4) == 0 ? (uint32_t)roll(3) : document);
    if (number != 0)
        snprintf(key, sizeof key, "k%u", number);
    snprintf(payload, sizeof payload, "{\"id\":%u,\"gone\":%d,\"wide\":%d}", document, roll(5) == 0,
             roll(3) == 0);
    size_t begun = command_messages_begin(&command, run.world.now_ms, 1);
    message_encode(&command, &(struct message){.topic_id = TOPIC,
                                               .key = slice_text(key),
                                               .payload = slice_text(payload)});
    command_end(&command, begun);
    uint64_t position = run.world.position_last + 1;
    assert_true(position < POSITIONS);
    run.messages[position] = (struct published){true, document, number, 0};
    assert_int_equal(world_command_now(&run.world, &command).id, position);
    return position;
}

static void remove_one(bool erases)
{
    struct encoder command = {};
    uint64_t id = run.world.position_last - MIN(run.world.position_last, roll(40));
    if (erases)
        command_records_encode(
            &command, COMMAND_ERASE, run.world.now_ms,
            &(struct command_records){.topic_id = TOPIC, .count = 1, .ids = &id});
    else
        command_decision_encode(
            &command, COMMAND_DISCARD, run.world.now_ms,
            &(struct command_decision){.message_id = id, .publisher_id = MIRROR});
    if (world_command_now(&run.world, &command).code == 0 && erases)
        scheduler_erased(run.world.scheduler,
                         &(struct command_records){.topic_id = TOPIC, .count = 1, .ids = &id},
                         run.world.now_ms);
}

/* Each request in flight may have arrived. */
static void change_leader(void)
{
    for (; run.request_count > 0; run.request_count--)
        if (roll(2) == 0)
            carry_out(run.requests[run.request_count - 1].position);
    world_crash(&run.world);
}

static void set_paths(bool is_other)
{
    run.options.path_template =
        slice_text(is_other ? "/v2/{{/payload/id}}?refresh=true" : "/{{/payload/id}}");
    if (run.options.delete_when.length > 0)
        run.options.delete_path = slice_text(is_other ? "/v2/{{/payload/id}}" : "/{{/payload/id}}");
}

static void pause_or_resume(void)
{
    world_pause(&run.world, MIRROR, run.is_paused = !run.is_paused);
    world_apply(&run.world);
}

static void disturb(void)
{
    uint64_t chance = roll(100);
    for (uint64_t count = roll(2) == 0 ? 1 : roll(40) == 0 ? 20 : 0; count > 0; count--)
        publish_to((uint32_t)roll(1 + roll(run.documents)));
    run.world.overtakes = roll(2) == 0;
    if (chance < 8 && run.world.position_last > 40) {
        remove_one(chance < 2);
    } else if (chance == 8) {
        run.options.filter =
            slice_text(run.options.filter.length > 0 ? "" : "{\"payload\":{\"/wide\":0}}");
        world_update(&run.world, MIRROR, &run.options);
    } else if (chance == 9) {
        set_paths(roll(2) == 0);
        world_update(&run.world, MIRROR, &run.options);
    } else if (chance == 10) {
        run.outage_until_ms = run.world.now_ms + roll(3000);
    } else if (chance == 11) {
        change_leader();
    } else if (chance == 12 || (chance < 30 && run.is_paused)) {
        pause_or_resume();
    }
    run.world.overtakes = false;
}

/* ---- Runs ---- */

static void begin(uint64_t seed, enum mutant mutant, enum ordering ordering)
{
    static const struct delivery_port target = {
        .send = on_send, .recall = ignore, .cancel = ignore};
    struct world *world = &run.world;
    run = (struct run){.mutant = mutant, .documents = 1, .keyless = 100};
    world_open(world, seed);
    world->steady = true;
    world->target = &target;
    world_crash(world);
    world_topic(world);
    publisher_options_init(&run.options);
    publisher_options_reset_in_flight(&run.options);
    run.options.target = slice_text("http://mirror");
    run.options.method = HTTP_PUT;
    run.options.ordering = ordering;
    set_paths(false);
}

static void create(void)
{
    assert_int_equal(world_publisher_with(&run.world, TOPIC, &run.options), MIRROR);
}

/* Runs until the backlog has this size. Returns false if that takes longer than `ms`. */
static bool drains_to(uint64_t backlog, uint64_t ms)
{
    uint64_t began_ms = run.world.now_ms, until_ms = began_ms + ms;
    for (uint32_t ticks = 1; run.world.now_ms < until_ms; ticks++) {
        tick(run.request_count > 0 || run.world.now_ms < began_ms + 5000 ? TICK_MS : 500);
        if (ticks % 8 == 0 && world_counts(&run.world, MIRROR).backlog == backlog)
            return true;
    }
    return false;
}

static bool holds(uint64_t seed, enum mutant mutant)
{
    begin(seed, mutant, seed % 2 == 0 ? ORDERING_KEY : ORDERING_URL);
    run.documents = 1 + (uint32_t)roll(DOCUMENTS);
    run.keyless = (uint32_t)roll(101);
    run.failures = (uint32_t)roll(30);
    if (run.options.ordering == ORDERING_KEY && roll(2) == 0)
        run.options.delete_when = slice_text("{\"payload\":{\"/gone\":1}}");
    set_paths(false);
    if (roll(2) == 0) { /* The other seeds have the default options. */
        run.options.has_wide_default = false;
        run.options.max_in_flight = 1 + (uint32_t)roll(8);
        run.options.max_attempts = 1 + (uint32_t)roll(4);
        run.options.guarantee = roll(4) == 0 ? AT_MOST_ONCE : AT_LEAST_ONCE;
        run.options.expire_after_seconds = roll(4) == 0 ? 3 : 0;
    }
    create();
    run.is_disturbed = true;
    for (uint32_t ticks = 0; ticks < DISTURBED_TICKS; ticks++) {
        disturb();
        tick(TICK_MS);
    }
    run.is_disturbed = false;
    if (run.is_paused)
        pause_or_resume();
    if (!drains_to(0, DRAIN_MS))
        violate("or another is stuck; the backlog is", run.world.position_last,
                world_counts(&run.world, MIRROR).backlog);
    struct publisher_counts counts = world_counts(&run.world, MIRROR);
    assert_true(run.is_broken || counts.unsent + counts.deferred == 0);
    if (run.is_broken && mutant == ALL_RULES)
        printf("seed %lu breaks the law\n", (unsigned long)seed);
    world_close(&run.world);
    return !run.is_broken;
}

/* ---- Tests ---- */

static void test_generated_histories_keep_the_order_and_drain(void **)
{
    const struct seeds seeds = seeds_chosen(SEEDS);
    uint32_t red = 0;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++)
        red += !holds(seed, ALL_RULES);
    assert_int_equal(red, 0);
}

static void test_a_probe_follows_a_wake_up_that_finds_nothing(void **)
{
    assert_true(holds(100061, ALL_RULES));
}

static void test_a_parked_message_keeps_its_place_if_the_filter_is_widened(void **)
{
    assert_true(holds(100364, ALL_RULES));
    assert_true(holds(101396, ALL_RULES));
}

static void test_the_law_breaks_without_any_of_its_rules(void **)
{
    for (enum mutant mutant = NO_HOLD; mutant < MUTANTS; mutant++) {
        uint64_t seed = 1;
        while (holds(seed, mutant))
            if (++seed == MUTANT_SEEDS)
                fail_msg("mutant %d survives", mutant);
    }
}

static struct delivery delivery_of(uint64_t id)
{
    struct arena arena = {};
    struct message_view found;
    struct view *view = world_view(&run.world);
    assert_int_equal(query_message(view, id, &arena, &found, NULL), 0);
    struct delivery delivery = found.deliveries[0];
    view_end(view);
    arena_close(&arena);
    return delivery;
}

/* Publishes a version that always fails, and 200 more of that document. */
static void block_a_document(void)
{
    begin(1, ALL_RULES, ORDERING_URL);
    create();
    run.bad_position = publish_to(0);
    for (int i = 0; i < 200; i++)
        publish_to(0);
    publish_to(1);
    assert_true(drains_to(201, 20 * 1000));
}

static void test_early_tries_use_no_attempt_and_waiting_messages_are_pending(void **)
{
    block_a_document();
    assert_false(drains_to(0, 8000));
    struct delivery bad = delivery_of(1), waiting = delivery_of(150);
    struct publisher_counts counts = world_counts(&run.world, MIRROR);
    assert_true(bad.history_count >= 4);
    assert_int_equal(bad.attempts, 1);
    assert_int_equal(delivery_shown_state(&waiting), DELIVERY_PENDING);
    assert_int_equal(counts.unsent, 200);
    run.bad_position = 0;
    assert_true(drains_to(0, DRAIN_MS));
    assert_false(run.is_broken);
    world_close(&run.world);
}

static void test_without_the_order_the_waiting_messages_go_even_under_a_new_leader(void **)
{
    block_a_document();
    pause_or_resume();
    run.options.ordering = ORDERING_NONE;
    run.mutant = MUTANTS; /* The receiver need not complain. */
    world_update(&run.world, MIRROR, &run.options);
    pause_or_resume();
    change_leader();
    assert_true(drains_to(1, 20 * 1000));
    world_close(&run.world);
}

static void test_a_read_that_finds_nothing_is_not_repeated_at_once(void **)
{
    static struct pipeline pipeline;
    struct due_range range = {};
    uint64_t url = 1, now_ms = 1000;
    pipeline.urls.woken = (struct url_list){.urls = &url, .count = 1};
    urls_found_none(&pipeline, now_ms);
    uint64_t wake_ms = urls_wake_ms(&pipeline, now_ms);
    assert_true(wake_ms > now_ms);
    (void)urls_read_woken(&pipeline, 1, wake_ms - 1, &range);
    assert_true(urls_may_wake(&pipeline));
    (void)urls_read_woken(&pipeline, 1, wake_ms, &range);
    assert_false(urls_may_wake(&pipeline));
    free(pipeline.urls.positions);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_generated_histories_keep_the_order_and_drain),
        cmocka_unit_test(test_a_probe_follows_a_wake_up_that_finds_nothing),
        cmocka_unit_test(test_a_parked_message_keeps_its_place_if_the_filter_is_widened),
        cmocka_unit_test(test_the_law_breaks_without_any_of_its_rules),
        cmocka_unit_test(test_early_tries_use_no_attempt_and_waiting_messages_are_pending),
        cmocka_unit_test(test_without_the_order_the_waiting_messages_go_even_under_a_new_leader),
        cmocka_unit_test(test_a_read_that_finds_nothing_is_not_repeated_at_once),
    };
    if (getenv("POSTOFFICE_SEED") != NULL)
        cmocka_set_test_filter("test_generated_*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
