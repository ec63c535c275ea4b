/* The laws of an inbox's delay, on the real store. Leaders with different clocks propose webhooks,
 * changes of the delay and small releases at random:
 *
 * - Webhooks of one key get their positions in the order of their arrival.
 * - None is due before its delay has passed, and none waits longer than an earlier one makes it. */
#include "storage/model/inbox_delay.h"
#include "tests/unit/storage/fixture.h"

#include <sys/param.h>

enum { TOPIC = 1, KEYS = 2, STEPS = 400, SEEDS = 60, START_MS = 1000 * 1000 };
static const uint64_t FAR_MS = UINT64_C(1000) * START_MS;

/* Each leaves out one rule of inbox_delay.h. */
enum mutant { ALL_RULES, OWN_CLOCK, NO_NOT_BEFORE, PASSES_CHANGE, SKIPS_SCHEDULE, MUTANTS };

struct webhook {
    uint32_t key; /* KEYS: none. */
    uint32_t command;
    uint64_t id; /* 0: it is in flight. */
    uint64_t due_ms;
};

static struct run {
    struct fixture fixture;
    enum mutant mutant;
    uint64_t random;
    uint64_t real_ms;
    uint64_t ahead_ms; /* The error of the leader's clock. */
    /* What is applied: */
    uint64_t log_ms;
    struct inbox_options inbox;
    uint64_t first_due_ms; /* The due time of the topic's first scheduled message; 0: none. */
    /* What is in flight: */
    struct encoder entry;
    uint32_t commands;
    bool changes;
    struct inbox_options changed;
    struct webhook webhooks[STEPS];
    uint32_t count;
    uint32_t applied; /* The webhooks from this one on are in flight. */
    uint64_t last_due_ms;
} run;

static uint64_t own_ms(void)
{
    return run.real_ms + run.ahead_ms;
}

static struct view *open_view(void)
{
    struct view *view;
    struct error error;
    fixture_commit(&run.fixture);
    expect_ok(view_begin(run.fixture.store, &view, &error), &error);
    return view;
}

/* Returns 0 while it is in the schedule. */
static uint64_t position_in(struct view *view, const struct webhook *webhook)
{
    struct message_view found;
    struct error error;
    expect_ok(query_message(view, webhook->id, &run.fixture.arena, &found, &error), &error);
    return found.position;
}

static void apply(void)
{
    struct topic topic;
    struct error error;
    uint32_t count;
    if (run.commands == 0)
        return;
    const struct command_result *results = fixture_apply(&run.fixture, &run.entry, &count);
    for (; run.applied < run.count; run.applied++)
        run.webhooks[run.applied].id = results[run.webhooks[run.applied].command].id;
    run.log_ms = results[count - 1].time_ms;
    run.commands = 0;
    run.changes = false;
    struct view *view = open_view();
    expect_ok(query_topic(view, TOPIC, &run.fixture.arena, &topic, &error), &error);
    run.inbox = topic.options.inbox;
    run.first_due_ms = 0;
    for (uint32_t i = 0; i < run.count; i++) {
        struct webhook *webhook = &run.webhooks[i];
        if (webhook->due_ms != 0 && position_in(view, webhook) != 0)
            webhook->due_ms = 0;
        if (webhook->due_ms != 0 && (run.first_due_ms == 0 || webhook->due_ms < run.first_due_ms))
            run.first_due_ms = webhook->due_ms;
    }
    view_end(view);
}

static bool others_wait(uint64_t start_ms)
{
    bool wait = run.first_due_ms != 0 && run.first_due_ms <= inbox_delay_soonest_ms(start_ms);
    for (uint32_t i = run.applied; i < run.count; i++)
        wait |= run.webhooks[i].due_ms != 0;
    return wait && run.mutant != SKIPS_SCHEDULE;
}

static void propose_message(const struct message *message)
{
    size_t begun = command_messages_begin(&run.entry, own_ms(), 1);
    message_encode(&run.entry, message);
    command_end(&run.entry, begun);
    run.commands++;
}

static void check_due(const struct message *webhook)
{
    uint64_t delay_ms = run.inbox.delay_seconds * UINT64_C(1000);
    uint64_t latest_ms = MAX(own_ms(), run.log_ms) + MAX(delay_ms, 1);
    if (webhook->key.length > 0)
        latest_ms = MAX(latest_ms, run.last_due_ms);
    assert_true(delay_ms == 0 || webhook->schedule_ms >= own_ms() + delay_ms);
    assert_true(webhook->schedule_ms <= latest_ms);
    run.last_due_ms = MAX(run.last_due_ms, webhook->schedule_ms);
}

static void propose_webhook(void)
{
    uint32_t key = random_below(&run.random, KEYS + 1);
    struct message message = {.topic_id = TOPIC, .payload = slice_text("1")};
    struct inbox_options inbox = run.inbox;
    if (inbox.kind == INBOX_NONE ||
        (run.changes && inbox_delay_shrinks(&inbox, &run.changed) && run.mutant != PASSES_CHANGE))
        return;
    if (key < KEYS)
        message.key = fixture_key_text((int)key);
    if (run.mutant == NO_NOT_BEFORE)
        inbox.not_before_ms = MIN(inbox.not_before_ms, 1);
    uint64_t start_ms = inbox_delay_start_ms(own_ms(), run.mutant == OWN_CLOCK ? 0 : run.log_ms);
    message.schedule_ms = inbox_delay_due_ms(&inbox, &message, start_ms, others_wait(start_ms));
    check_due(&message);
    run.webhooks[run.count++] =
        (struct webhook){.key = key, .command = run.commands, .due_ms = message.schedule_ms};
    propose_message(&message);
}

static void propose_options(struct inbox_options inbox)
{
    struct command_topic_update update = {.topic_id = TOPIC, .options = fixture_topic("in")};
    run.changed = update.options.inbox = inbox;
    run.changes = true;
    command_topic_update_encode(&run.entry, own_ms(), &update);
    run.commands++;
}

static struct inbox_options keyed_inbox(uint32_t delay_seconds)
{
    return (struct inbox_options){
        .kind = INBOX_TOKEN, .key = slice_text("/key"), .delay_seconds = delay_seconds};
}

/* Changes the delay, or closes the inbox. */
static void propose_change(void)
{
    static const uint32_t seconds[] = {0, 0, 1, 3, 10};
    uint32_t choice = random_below(&run.random, 6);
    if (!run.changes)
        propose_options(choice < 5 ? keyed_inbox(seconds[choice]) : (struct inbox_options){0});
}

static void propose_release(uint32_t count)
{
    command_release_encode(&run.entry, own_ms(), &(struct command_release){TOPIC, own_ms(), count});
    run.commands++;
}

/* The next leader has applied what is in flight, or that is lost. */
static void fail_over(void)
{
    if (random_below(&run.random, 2) == 0)
        apply();
    run.entry.length = run.commands = 0;
    run.changes = false;
    run.count = run.applied;
    run.ahead_ms = random_below(&run.random, 5000);
}

static void step(void)
{
    uint32_t choice = random_below(&run.random, 100);
    if (choice < 35)
        propose_webhook();
    else if (choice < 55)
        run.real_ms += random_below(&run.random, choice < 45 ? 3 : 2000);
    else if (choice < 70)
        apply();
    else if (choice < 88)
        propose_release(1 + random_below(&run.random, 6));
    else if (choice < 95)
        propose_change();
    else
        fail_over();
}

/* The topic also has a message of the API for a far time, which must hold up no webhook. */
static void begin(uint64_t seed, enum mutant mutant)
{
    struct topic_options options = fixture_topic("in");
    run = (struct run){.mutant = mutant, .random = seed, .real_ms = START_MS, .commands = 1};
    options.inbox = keyed_inbox(3);
    fixture_open(&run.fixture);
    command_topic_create_encode(&run.entry, START_MS, &options);
    propose_message(
        &(struct message){.topic_id = TOPIC, .schedule_ms = FAR_MS, .payload = slice_text("1")});
    apply();
}

static void end(void)
{
    fixture_close(&run.fixture);
    encoder_close(&run.entry);
}

static bool keeps_order(uint64_t seed, enum mutant mutant)
{
    uint64_t last[KEYS + 1] = {0};
    bool is_kept = true;
    begin(seed, mutant);
    for (int i = 0; i < STEPS; i++)
        step();
    run.real_ms += 60 * 1000;
    propose_release(RELEASE_MAX);
    apply();
    struct view *view = open_view();
    for (uint32_t i = 0; i < run.count; i++) {
        const struct webhook *webhook = &run.webhooks[i];
        uint64_t position = position_in(view, webhook);
        assert_int_not_equal(position, 0);
        is_kept &= webhook->key == KEYS || position > last[webhook->key];
        last[webhook->key] = position;
    }
    view_end(view);
    end();
    return is_kept;
}

static void test_webhooks_of_a_key_keep_their_order(void **state)
{
    (void)state;
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++)
        if (!keeps_order(seed, ALL_RULES))
            fail_msg("the order is broken with the seed %llu", (unsigned long long)seed);
}

static void test_each_mutant_breaks_the_order(void **state)
{
    (void)state;
    for (enum mutant mutant = OWN_CLOCK; mutant < MUTANTS; mutant++)
        for (uint64_t seed = 1; keeps_order(seed, mutant); seed++)
            if (seed == SEEDS)
                fail_msg("the mutant %d keeps the order", mutant);
}

static void test_removing_the_key_ends_the_wait(void **state)
{
    (void)state;
    begin(1, ALL_RULES);
    propose_webhook();
    propose_options(keyed_inbox(0));
    apply();
    assert_int_equal(run.inbox.not_before_ms, START_MS + 3000);
    propose_options((struct inbox_options){.kind = INBOX_TOKEN});
    propose_options(keyed_inbox(0));
    apply();
    assert_int_equal(run.inbox.not_before_ms, 0);
    end();
}

static void test_a_jump_of_the_logs_clock_delays_nothing(void **state)
{
    (void)state;
    assert_int_equal(inbox_delay_start_ms(START_MS, FAR_MS), START_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_webhooks_of_a_key_keep_their_order),
        cmocka_unit_test(test_each_mutant_breaks_the_order),
        cmocka_unit_test(test_removing_the_key_ends_the_wait),
        cmocka_unit_test(test_a_jump_of_the_logs_clock_delays_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
