/* The law of the default max_in_flight, for every receiver of one table with every mishap of another:
 *
 *     With the default, no receiver gets fewer messages, or clearly more failures, timeouts or dead
 *     letters, than with a chosen 16. A healthy one gets nearly four times as many.
 *
 * Failures, timeouts and dead letters are compared per delivered message. Add a row before you change
 * a rule of the window.
 *
 * POSTOFFICE_SEED=FIRST-LAST chooses the dice, POSTOFFICE_ROW=TEXT chooses and prints rows by their
 * names, and POSTOFFICE_TRACE=1 prints each answer. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/trial.h"

#include "storage/model/options.h"
#include "tests/sim/dice.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

/* Times are counted in round trips, so that slow receivers cost no more than quick ones. */
enum { EARLIER_TRIPS = 60, TRIPS = 300, OUTAGE_MS = 20 * 1000 };
/* The one allowance: so many cases in 100 may miss a bound, but none by more than this factor. */
enum { NEAR_MISSES_PER_100 = 3, NEAR = 2 };

struct row {
    const char *name;
    struct timed_receiver receiver;
    bool is_healthy;
    struct timed_receiver earlier; /* What it was at first, if that has a work_ms. */
    /* The known exception to the law: timeouts of requests that were out when the receiver changed. */
    uint32_t caught;
};

#define QUEUES .queue = TIMED_ENDLESS
/* Each allows 30 a second, which takes 42 requests at once. */
#define SLOW_RATE .work_ms = 1400, .rate = 30, .burst = 10, .refusal = 429, .says_retry_after = true
#define SLOW_QUOTA .work_ms = 1400, .window_ms = 10000, .window_requests = 300, .refusal = 503
static const struct row rows[] = {
    {"healthy 20 ms", .receiver = {.work_ms = 20}, .is_healthy = true},
    {"healthy 400 ms", .receiver = {.work_ms = 400, .is_steady = true}, .is_healthy = true},
    {"healthy 1 s", .receiver = {.work_ms = 1000}, .is_healthy = true},
    {"healthy 3 s", .receiver = {.work_ms = 3000}, .is_healthy = true},
    {"healthy 5 s", .receiver = {.work_ms = 5000, .is_steady = true}, .is_healthy = true},
    {"pool of 16", .receiver = {.work_ms = 200, .workers = 16, .refusal = 500}},
    {"pool of 20", .receiver = {.work_ms = 1000, .workers = 20, .refusal = 502}},
    {"pool of 40", .receiver = {.work_ms = 500, .workers = 40, .refusal = 500}},
    {"closing pool", .receiver = {.work_ms = 500, .workers = 20, .closes = true}},
    {"short queue", .receiver = {.work_ms = 300, .workers = 8, .queue = 12, .refusal = 502}},
    {"waiting pool of 5", .receiver = {.work_ms = 500,
                                       .is_steady = true,
                                       .workers = 5,
                                       QUEUES,
                                       .wait_ms = 2000,
                                       .refusal = 500}},
    {"waiting pool of 4", .receiver = {.work_ms = 250,
                                       .is_steady = true,
                                       .workers = 4,
                                       QUEUES,
                                       .wait_ms = 1000,
                                       .refusal = 502}},
    {"waiting pool of 2",
     .receiver = {.work_ms = 200, .workers = 2, QUEUES, .wait_ms = 1000, .refusal = 500}},
    {"waiting pool of 20",
     .receiver = {.work_ms = 1000, .workers = 20, QUEUES, .wait_ms = 500, .refusal = 500}},
    {"waiting pool, 503",
     .receiver = {.work_ms = 1000, .workers = 8, QUEUES, .wait_ms = 2000, .refusal = 503}},
    {"limit_conn 8", .receiver = {.work_ms = 500, .workers = 8, .refusal = 503}},
    {"limit_conn 20",
     .receiver = {.work_ms = 300, .is_steady = true, .workers = 20, .refusal = 503}},
    {"limit_conn 32", .receiver = {.work_ms = 500, .workers = 32, .refusal = 503}},
    {"limit_req 10",
     .receiver = {.work_ms = 200, .rate = 10, .burst = 20, .delays = true, .refusal = 503}},
    {"limit_req 20",
     .receiver = {.work_ms = 100, .rate = 20, .burst = 20, .delays = true, .refusal = 429}},
    {"low rate", .receiver = {.work_ms = 500, .rate = 15, .burst = 20, .refusal = 429}},
    {"high rate", .receiver = {.work_ms = 500, .rate = 70, .burst = 20, .refusal = 429}},
    {"high quota", .receiver = {.work_ms = 500,
                                .window_ms = 10000,
                                .window_requests = 600,
                                .refusal = 429,
                                .says_retry_after = true}},
    {"slow rate", .receiver = {SLOW_RATE}},
    {"slow quota", .receiver = {SLOW_QUOTA}},
    {"4 workers", .receiver = {.work_ms = 200, .workers = 4, QUEUES}},
    {"4 workers of 1.5 s", .receiver = {.work_ms = 1500, .workers = 4, QUEUES}},
    {"16 workers of 5 s", .receiver = {.work_ms = 5000, .workers = 16, QUEUES}},
    {"16 workers of 14 s", .receiver = {.work_ms = 14000, .workers = 16, QUEUES}},
    {"16 workers of 7 s",
     .receiver = {.work_ms = 7000, .workers = 16, QUEUES, .quick_percent = 30}},
    {"long and quick jobs",
     .receiver = {.work_ms = 14000, .workers = 16, QUEUES, .quick_percent = 50}},
    {"turns slower", .receiver = {.work_ms = 2000}, .is_healthy = true,
     .earlier = {.work_ms = 200}},
    {"turns into a pool", .receiver = {.work_ms = 500, .workers = 20, .refusal = 500},
     .earlier = {.work_ms = 500}},
    {"turns into long jobs", .receiver = {.work_ms = 9000, .workers = 16, QUEUES},
     .earlier = {.work_ms = 200}, .caught = 22},
    {"8 workers turn slow", .receiver = {.work_ms = 4000, .workers = 8, QUEUES},
     .earlier = {.work_ms = 8, .workers = 8, QUEUES}, .caught = 20},
    {"4 workers turn slow", .receiver = {.work_ms = 3000, .workers = 4, QUEUES},
     .earlier = {.work_ms = 4, .workers = 4, QUEUES}, .caught = 34},
};

struct mishap {
    const char *name;
    uint32_t flaky_percent, hang_percent, bad_percent;
    uint16_t status;  /* Of the flaky and the bad ones. */
    bool is_hasty;    /* Retries come within four seconds, and a message has three attempts. */
    uint32_t bad_run; /* So many messages in a row of each 1,000 are bad. */
    uint32_t earlier_percent; /* The share of requests that fail for 20 seconds at first. */
    bool has_order;
    bool retries; /* Every message has failed before, with the receiver's own status. */
};

static const struct mishap mishaps[] = {
    {.name = "alone"},
    {"hasty", .is_hasty = true},
    {"1 % 500", .flaky_percent = 1, .status = 500},
    {"15 % 500", .flaky_percent = 15, .status = 500},
    {"3 % 503", .flaky_percent = 3, .status = 503},
    {"1 % hang", .hang_percent = 1},
    {"7 % bad 500", .bad_percent = 7, .flaky_percent = 1, .status = 500},
    {"17 % bad 404, hasty", .bad_percent = 17, .flaky_percent = 2, .status = 404, .is_hasty = true},
    {"7 % bad 502", .bad_percent = 7, .flaky_percent = 1, .status = 502},
    {"3 % bad 429", .bad_percent = 3, .status = 429},
    {"30 % bad 422", .bad_percent = 30, .status = 422},
    {"10 bad in a row", .bad_run = 10, .status = 500},
    {"after an outage", .earlier_percent = 100, .status = 500},
    {"after only 429", .earlier_percent = 100, .status = 429},
    {"after 30 % 500", .earlier_percent = 30, .status = 500},
    {"order by key", .has_order = true},
    {"old retries", .retries = true},
};

struct seen {
    double delivered, failed, timed_out, dead;
};

static struct timed_receiver troubled(struct timed_receiver receiver, const struct mishap *mishap,
                                      struct dice *dice)
{
    receiver.line_ms = 2;
    receiver.random = dice_bits(dice);
    receiver.flaky_percent = mishap->flaky_percent;
    receiver.hang_percent = mishap->hang_percent;
    receiver.poison_percent = mishap->bad_percent;
    receiver.poison_every = mishap->bad_run != 0 ? 1000 : 0;
    receiver.poison_more = mishap->bad_run - 1;
    receiver.flaky_status = receiver.rejection = mishap->status;
    return receiver;
}

/* Returns the mean time of a request, with 16 at once. */
static uint64_t trip_ms(const struct timed_receiver *receiver)
{
    double ms =
        receiver->work_ms * (receiver->workers != 0 ? fmax(16.0 / receiver->workers, 1) : 1);
    if (receiver->rate != 0)
        ms = fmax(ms, 16000 / receiver->rate);
    return (uint64_t)ms + receiver->hang_percent * receiver->timeout_ms / 100;
}

static struct seen observe(const struct row *row, const struct mishap *mishap, uint64_t seed,
                           bool is_default)
{
    struct publisher_options options;
    struct dice dice = {seed};
    struct trial trial;
    publisher_options_init(&options);
    options.max_in_flight = NARROW_IN_FLIGHT;
    if (is_default)
        publisher_options_reset_in_flight(&options);
    if (mishap->has_order)
        options.ordering = ORDERING_KEY;
    if (mishap->is_hasty) {
        options.retry_seconds = 1;
        options.retry_seconds_max = 4;
        options.max_attempts = 3;
    }
    const struct timed_receiver *first = row->earlier.work_ms != 0 ? &row->earlier : &row->receiver;
    trial_open(&trial, &options, troubled(*first, mishap, &dice));
    if (mishap->retries)
        trial.past =
            (struct past_attempts){.tried_ms = 1, .status = row->receiver.refusal, .failed = true};
    if (first == &row->earlier || mishap->earlier_percent != 0)
        (void)trial_run(&trial, (uint64_t)EARLIER_TRIPS * first->work_ms);
    if (mishap->earlier_percent != 0) {
        trial.receiver.flaky_percent = mishap->earlier_percent;
        (void)trial_run(&trial, OUTAGE_MS);
    }
    /* trial_change() would choose other bad messages, so the old ones would recover. */
    trial_change(&trial, troubled(row->receiver, mishap, &dice));
    trial.receiver.poison_after = 0;
    struct trial_counts counts = trial_run(&trial, TRIPS * trip_ms(&trial.receiver));
    trial_close(&trial);
    return (struct seen){.delivered = counts.delivered,
                         .failed = counts.answered - counts.delivered,
                         .timed_out = counts.timed_out,
                         .dead = counts.dead};
}

/* Returns the default's count as a part of what it may be. The count with 16 is scaled to as many
 * deliveries, and varies by chance, by about its square root. */
static double part(double wide, double narrow, double gain, double allowed)
{
    return wide / (fmax(gain, 1) * (1.5 * narrow + 3 * sqrt(narrow)) + allowed + 0.4);
}

/* Returns by which factor the case misses its tightest bound; up to 1: it keeps the law. */
static double miss_of(const struct row *row, const struct mishap *mishap, uint64_t seed)
{
    char name[80];
    const char *chosen = getenv("POSTOFFICE_ROW");
    snprintf(name, sizeof name, "%s; %s", row->name, mishap->name);
    if (chosen != NULL && strstr(name, chosen) == NULL)
        return 0;
    struct seen narrow = observe(row, mishap, seed, false);
    struct seen wide = observe(row, mishap, seed, true);
    double gain = wide.delivered / narrow.delivered;
    /* Where requests hang, their number decides the rate. Until they end they look like long jobs,
     * so such a receiver is not healthy. */
    bool hangs = mishap->hang_percent != 0;
    double fewer = (0.9 - (hangs ? 1 / sqrt(narrow.timed_out + 1) : 0)) / gain;
    double slow = (row->is_healthy && !hangs ? 3.2 : 0) / gain;
    double fails = part(wide.failed, narrow.failed, gain, 0.02 * wide.delivered + row->caught);
    double times_out = part(wide.timed_out, narrow.timed_out, gain, row->caught);
    double dies = part(wide.dead, narrow.dead, gain, 0);
    double miss = fmax(fmax(fmax(fewer, slow), fmax(fails, times_out)), dies);
    if (miss > 1 || chosen != NULL)
        printf("%-42s seed %u: %.2f of %5.0f; failed %5.0f/%5.0f, timeouts %3.0f/%3.0f, dead "
               "%4.0f/%4.0f%s%s%s%s%s%s\n",
               name, (unsigned)seed, gain, narrow.delivered, wide.failed, narrow.failed,
               wide.timed_out, narrow.timed_out, wide.dead, narrow.dead, fewer > 1 ? " FEWER" : "",
               slow > 1 ? " NO-GAIN" : "", fails > 1 ? " FAILURES" : "",
               times_out > 1 ? " TIMEOUTS" : "", dies > 1 ? " DEAD" : "",
               miss > NEAR ? " FAR" : "");
    return miss;
}

static void test_the_default_is_never_worse_than_16(void **)
{
    struct seeds seeds = seeds_chosen(1);
    uint32_t cases = 0, near = 0, far = 0;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++)
        for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
            for (size_t j = 0; j < sizeof mishaps / sizeof *mishaps; j++, cases++) {
                double miss = miss_of(&rows[i], &mishaps[j], seed);
                near += miss > 1;
                far += miss > NEAR;
            }
    assert_int_equal(far, 0);
    assert_in_range(near, 0, cases * NEAR_MISSES_PER_100 / 100);
}

/* The law would allow 16. */
static void test_a_pool_of_40_gets_clearly_more_than_16(void **)
{
    const struct row pool = {.receiver = {.work_ms = 500, .workers = 40, .refusal = 500}};
    assert_true(observe(&pool, mishaps, 1, true).delivered >
                1.5 * observe(&pool, mishaps, 1, false).delivered);
}

static uint32_t delivered_in_half_an_hour(struct timed_receiver receiver, uint64_t seed,
                                          bool is_default)
{
    struct publisher_options options;
    struct dice dice = {seed};
    struct trial trial;
    publisher_options_init(&options);
    if (is_default)
        publisher_options_reset_in_flight(&options);
    trial_open(&trial, &options, troubled(receiver, mishaps, &dice));
    uint32_t delivered = trial_run(&trial, 30 * 60 * 1000).delivered;
    trial_close(&trial);
    return delivered;
}

/* The law would allow 16 here too. A pace causes refusals for as long as the limit lasts. */
static void test_a_rate_limit_gets_about_as_much_as_with_a_chosen_64(void **)
{
    const struct timed_receiver limits[] = {{SLOW_RATE}, {SLOW_QUOTA}};
    for (uint64_t seed = 1; seed <= 6; seed++) {
        uint32_t chosen = delivered_in_half_an_hour(limits[seed % 2], seed, false);
        assert_in_range(delivered_in_half_an_hour(limits[seed % 2], seed, true), 0.85 * chosen,
                        UINT32_MAX);
    }
}

/* The factor NEAR would allow far more. */
static void test_a_receiver_that_turns_slow_has_no_more_timeouts_than_were_caught(void **)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].caught != 0)
            assert_true(observe(&rows[i], mishaps, 1, true).timed_out <= rows[i].caught);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_default_is_never_worse_than_16),
        cmocka_unit_test(test_a_pool_of_40_gets_clearly_more_than_16),
        cmocka_unit_test(test_a_rate_limit_gets_about_as_much_as_with_a_chosen_64),
        cmocka_unit_test(test_a_receiver_that_turns_slow_has_no_more_timeouts_than_were_caught),
    };
    setvbuf(stdout, NULL, _IOLBF, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
