/* The laws of tests/README.md, before receivers that are generated from a seed.
 *
 * A seed chooses a publisher, its traffic, and a receiver that goes through several phases of
 * trouble. After some of them it is well again; others follow each other directly.
 *
 * POSTOFFICE_SEED=FIRST-LAST chooses the seeds, and POSTOFFICE_TRACE=1 prints each answer. */
#include "tests/unit/delivery/seeds.h"
#include "tests/unit/delivery/trial.h"

#include "storage/model/attempt.h"
#include "storage/model/options.h"
#include "tests/sim/dice.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 20 };
#else
enum { SEEDS = 200 };
#endif
enum { DEFAULT_SEEDS = 50 }; /* --nightly runs all SEEDS; none of them may miss a bound. */
enum { SECOND_MS = 1000, MINUTE_MS = 60 * SECOND_MS, PHASES = 3 };
/* Shares vary by chance. One that is missed is counted on, for up to so many times as long. */
enum { PERIODS = 6 };
enum { LONGEST_HOLD = 16384 }; /* In successes, as in window.c. */
/* The one allowance for new seeds: so many in 1,000 may miss a bound, by at most so much. See
 * "Failures lower the throughput" in docs/known-issues.md. */
enum { NEAR_MISSES_PER_1000 = 3, NEAR_MISS_PERCENT = 100 };

enum law { HARM, LIMIT, REFUSALS, RECOVERY, BACKOFF, TURN, DEAD, ALONE, RATE, TIME_OUTS, PLAIN };
static const char *const laws[] = {"harm", "limit", "refusals", "recovery",  "backoff", "turn",
                                   "dead", "alone", "rate",     "time-outs", "plain"};
/* Beside the bits of broken laws: one of them is broken by more than a near miss. */
enum { FAR_MISS = 1 << (PLAIN + 1) };

enum kind { BUCKET, QUOTA, POOL, QUEUE, FLAKY, HANGS, POISON, ONE_POISON, OUTAGE, MIXED };
static const char *const troubles[] = {"bucket", "quota",  "pool",       "queue",  "flaky",
                                       "hangs",  "poison", "one-poison", "outage", "mixed"};

struct run {
    uint64_t seed;
    struct dice dice;
    struct publisher_options options;
    struct timed_receiver healthy;
    struct trial trial;
    bool is_well; /* Nothing is left of earlier trouble. */
    /* The phase: */
    enum kind trouble;
    struct timed_receiver receiver;
    double limit; /* A second; 0: none. */
    uint64_t began_ms;
    uint32_t broken; /* A bit for each law. */
};

#define PICK(run, ...)                                                                             \
    ((const uint16_t[]){__VA_ARGS__})[dice_below(                                                  \
        &(run)->dice, sizeof((const uint16_t[]){__VA_ARGS__}) / sizeof(uint16_t))]

/* Each order of magnitude is equally likely. */
static double spread(struct run *run, double least, double most)
{
    return least * pow(most / least, (double)dice_below(&run->dice, 1001) / 1000);
}

static void expect_at_most(struct run *run, enum law law, double value, double most)
{
    const struct timed_receiver *receiver = &run->receiver;
    if (value <= most)
        return;
    bool is_near = law != DEAD && value <= most * (100 + NEAR_MISS_PERCENT) / 100;
    run->broken |= 1u << law | (is_near ? 0 : FAR_MISS);
    if (run->trial.mutant == TRIAL_ALL_RULES)
        printf("%s %s: seed %u, %u to %u s: %.1f > %.1f%s; order %d, max %u, every %u, ms %u+%u, "
               "limit %.1f, burst %u, per %u, pool %u+%u, %u %%, %u/%u, after %u\n",
               laws[law], troubles[run->trouble], (unsigned)run->seed,
               (unsigned)(run->began_ms / SECOND_MS), (unsigned)(run->trial.now_ms / SECOND_MS),
               value, most, is_near ? " (near)" : "", run->options.ordering,
               run->options.max_in_flight, run->trial.publish_ms, receiver->line_ms,
               receiver->work_ms, run->limit, receiver->burst, receiver->window_ms,
               receiver->workers, receiver->queue,
               receiver->flaky_percent + receiver->hang_percent + receiver->poison_percent,
               receiver->refusal, receiver->rejection,
               receiver->says_retry_after ? receiver->pause_seconds : 0);
}

/* ---- Receivers ---- */

static void choose_narrow(struct publisher_options *options)
{
    options->max_in_flight = MIN(options->max_in_flight, NARROW_IN_FLIGHT);
    options->has_wide_default = false;
}

static uint64_t latency_ms(const struct run *run)
{
    return run->healthy.line_ms + run->healthy.work_ms;
}

/* Returns the options whose window the publisher must fill. By "Concurrency" in docs/delivery.md, the
 * default may stay at 16 while requests take over an eighth of seconds_timeout. */
static struct publisher_options promised_options(const struct run *run)
{
    struct publisher_options options = run->options;
    uint32_t longest_ms = run->healthy.line_ms + run->healthy.work_ms * 3 / 2;
    if (options.has_wide_default && longest_ms > options.timeout_seconds * SECOND_MS / 8)
        choose_narrow(&options);
    return options;
}

/* Returns what the healthy receiver gets of a backlog in a second. */
static double full_rate(const struct run *run)
{
    double requests =
        run->options.ordering == ORDERING_STRICT ? 1 : promised_options(run).max_in_flight;
    return requests * SECOND_MS / (double)latency_ms(run);
}

/* Keeps a bucket from refilling in the very millisecond of every nth new message. No retry would
 * ever get a token, so no sender could tell that limit from a receiver that refuses bad messages. */
static void avoid_lockstep(struct run *run)
{
    double refill_ms = SECOND_MS / run->limit;
    uint32_t publish_ms = run->trial.publish_ms;
    if (publish_ms != 0 && (uint64_t)ceil(refill_ms) % publish_ms == 0)
        run->limit = SECOND_MS / (refill_ms - 2);
}

static void add_limit(struct run *run, enum kind trouble)
{
    struct timed_receiver *receiver = &run->receiver;
    run->limit = fmax(0.1, full_rate(run) * spread(run, 0.02, 0.8));
    if (trouble == BUCKET) {
        avoid_lockstep(run);
        receiver->rate = run->limit;
        receiver->burst = (uint32_t)spread(run, 0.7, 100);
    } else if (trouble == QUOTA) {
        uint32_t seconds = PICK(run, 1, 10, 60);
        if (ceil(run->limit) > 0.8 * full_rate(run) && seconds == 1)
            seconds = 10; /* Rounded up, it would be no limit. */
        receiver->window_ms = seconds * SECOND_MS;
        receiver->window_requests = (uint32_t)ceil(run->limit * seconds);
        run->limit = (double)receiver->window_requests / seconds;
    } else {
        receiver->workers = (uint32_t)spread(run, 1, 9);
        receiver->queue = trouble == POOL ? PICK(run, 1, 2, 4, 8) : TIMED_ENDLESS;
        run->limit = (double)receiver->workers * SECOND_MS / receiver->work_ms;
    }
}

static void add_trouble(struct run *run, enum kind trouble)
{
    struct timed_receiver *receiver = &run->receiver;
    if (trouble <= QUEUE) {
        add_limit(run, trouble);
    } else if (trouble == FLAKY) {
        receiver->flaky_percent = (uint32_t)spread(run, 1, 40);
        receiver->pause_seconds = PICK(run, 1, 1, 3, 5);
    } else if (trouble == HANGS) {
        receiver->hang_percent = (uint32_t)spread(run, 1, 33);
    } else if (trouble == POISON) {
        receiver->poison_percent = (uint32_t)spread(run, 1, 50);
        receiver->rejection = PICK(run, 400, 404, 500, 502);
        if (run->limit == 0 && !receiver->says_retry_after &&
            run->options.ordering == ORDERING_NONE && receiver->poison_percent <= 33 &&
            receiver->random % 3 == 0)
            receiver->rejection = receiver->refusal == 429 ? 503 : 429;
    } else if (trouble == ONE_POISON) {
        receiver->poison_upto = 1;
        receiver->rejection = PICK(run, 0, 422, 429, 429, 500, 502, 503);
        receiver->pause_seconds = PICK(run, 1, 10, 60);
    } else {
        receiver->is_down = true;
        receiver->is_unreachable = dice_chance(&run->dice, 200);
        receiver->rejection = PICK(run, 429, 502, 502, 503, 504);
        receiver->pause_seconds = PICK(run, 1, 10, 60);
    }
}

static void begin_phase(struct run *run)
{
    run->trouble = (enum kind)dice_below(&run->dice, MIXED + 1);
    run->began_ms = run->trial.now_ms;
    run->limit = 0;
    run->receiver = run->healthy;
    run->receiver.random = dice_bits(&run->dice);
    run->receiver.refusal = PICK(run, 429, 503);
    run->receiver.says_retry_after = dice_chance(&run->dice, 500);
    run->receiver.pause_seconds = 1;
    if (run->trouble == MIXED) {
        add_trouble(run, PICK(run, BUCKET, QUOTA, POOL, QUEUE));
        add_trouble(run, PICK(run, FLAKY, HANGS, POISON));
    } else {
        add_trouble(run, run->trouble);
    }
    trial_change(&run->trial, run->receiver);
}

static void begin_run(struct run *run)
{
    struct publisher_options *options = &run->options;
    publisher_options_init(options);
    options->ordering = PICK(run, ORDERING_NONE, ORDERING_NONE, ORDERING_KEY, ORDERING_STRICT);
    options->max_in_flight = PICK(run, 4, 0, 16, 0, 65);
    if (options->max_in_flight == 0)
        publisher_options_reset_in_flight(options);
    options->max_attempts = PICK(run, 4, 100);
    /* Quick receivers with many requests would only cost processor time. */
    double least_ms = options->ordering == ORDERING_STRICT ? 20 : 10.0 * options->max_in_flight;
    run->healthy.work_ms = (uint32_t)spread(run, least_ms, 3000);
    run->healthy.line_ms = (uint32_t)ceil(run->healthy.work_ms * spread(run, 0.02, 0.2));
    run->healthy.gateway_ms = PICK(run, 0, 15000);
    trial_open(&run->trial, options, run->healthy);
    uint64_t traffic = dice_below(&run->dice, 4);
    if (traffic == 0)
        run->trial.publish_ms = (uint32_t)spread(run, 10 * SECOND_MS, 30 * MINUTE_MS);
    else if (traffic == 1)
        run->trial.publish_ms = (uint32_t)(SECOND_MS / full_rate(run) * spread(run, 2, 20));
}

/* ---- Laws ---- */

static struct trial_counts run_for(struct run *run, uint64_t ms)
{
    struct trial_counts counts = trial_run(&run->trial, ms);
    expect_at_most(run, BACKOFF, counts.early, 0);
    expect_at_most(run, TURN, counts.overtaken, 0);
    return counts;
}

/* Returns a time in which enough happens to be counted, in whole minutes. */
static uint64_t phase_ms(const struct run *run)
{
    double gap_ms = fmax(run->trial.publish_ms, SECOND_MS / full_rate(run));
    return (uint64_t)fmin(fmax(10, 2000 * gap_ms / MINUTE_MS), 600) * MINUTE_MS;
}

/* Counts vary by chance, by about their square root. */
static double least_of(double possible)
{
    return 0.9 * possible - sqrt(possible) - 1;
}

/* Returns whether the publisher has the default, and has got no more than its full window, but at
 * least what 16 get. See "Failures lower the throughput" in docs/known-issues.md. */
static bool is_held_at_16(const struct run *run, double wanted, double delivered)
{
    return promised_options(run).has_wide_default && run->options.ordering != ORDERING_STRICT &&
           delivered < wanted && delivered >= wanted * NARROW_IN_FLIGHT / WIDE_IN_FLIGHT;
}

/* Lowers a missed bound so that the miss is a near one, and must stay rare. */
static double as_near_miss(double wanted, double delivered)
{
    return fmin(wanted, delivered * (100 + NEAR_MISS_PERCENT) / 100);
}

/* Retries of poison keep their clock, and so take their part of a rate. */
static uint32_t served(const struct run *run, struct trial_counts counts)
{
    return counts.delivered +
           (run->trouble == MIXED && run->receiver.workers == 0 ? counts.rejected : 0);
}

static void check_no_harm(struct run *run)
{
    struct trial unpaced;
    struct publisher_options options = promised_options(run);
    /* This and the lower shares are "Failures lower the throughput" in docs/known-issues.md. */
    if (run->options.has_wide_default && run->receiver.hang_percent > 0)
        choose_narrow(&options);
    trial_open(&unpaced, &options, run->healthy);
    unpaced.mutant = TRIAL_NO_PACE;
    unpaced.publish_ms = run->trial.publish_ms;
    (void)trial_run(&unpaced, 3 * latency_ms(run));
    trial_change(&unpaced, run->receiver);
    /* Only a flood of refused requests gets everything out of a limit that other failures hide. */
    double share = run->trouble == MIXED ? 0.25 : 0.9;
    if (run->receiver.rate != 0 && run->receiver.burst <= 1 && run->receiver.flaky_percent >= 30)
        share = 0.05;
    if (run->trouble == POISON && run->receiver.poison_percent >= 33 &&
        run->options.max_in_flight > 16)
        share = 0.75;
    if (run->trouble == FLAKY && run->options.has_wide_default &&
        (run->receiver.flaky_percent >= 10 || run->receiver.says_retry_after))
        share = run->receiver.flaky_percent >= 10 ? 0.65 : 0.8;
    double least = 0;
    double delivered = 0;
    uint32_t throttled = 0;
    uint32_t pauses = 0;
    for (int i = 0; i < PERIODS && (i == 0 || delivered < least); i++) {
        struct trial_counts counts = run_for(run, phase_ms(run));
        least += share * served(run, trial_run(&unpaced, phase_ms(run)));
        delivered += served(run, counts);
        pauses += run->trouble == FLAKY && run->receiver.says_retry_after ? counts.refused : 0;
        throttled += i > 0 ? counts.throttled : 0;
    }
    trial_close(&unpaced);
    /* Both runs vary with their number of pauses. */
    least -= fmax(sqrt(least), pauses > 100 ? least / sqrt(pauses) : 0);
    if (run->trouble == POISON && is_held_at_16(run, least, delivered))
        least = as_near_miss(least, delivered);
    /* Poison blocks other keys in each of the two, which is no matter of the throttle. */
    if (throttled > 0 || run->trouble != POISON || run->options.ordering == ORDERING_NONE)
        expect_at_most(run, HARM, least, delivered);
}

static void check_diagnosis(struct run *run)
{
    double before = run_for(run, MINUTE_MS).delivered / 60.0;
    /* The named rate is counted from when the throttling began. */
    bool was_named =
        pipeline_statistics(run->trial.pipeline, run->trial.now_ms).paced_per_second > 0;
    double last = run_for(run, MINUTE_MS).delivered / 60.0;
    double named = pipeline_statistics(run->trial.pipeline, run->trial.now_ms).paced_per_second;
    if (!was_named || named == 0 || last < 0.1)
        return;
    expect_at_most(run, RATE, named, 2 * fmax(last, (before + last) / 2));
    expect_at_most(run, RATE, fmin(last, (before + last) / 2) / 2, named);
}

static void check_limit(struct run *run)
{
    double offered = run->trial.publish_ms == 0 ? full_rate(run) : 1000.0 / run->trial.publish_ms;
    double seconds = (double)phase_ms(run) / SECOND_MS;
    bool rests = trial_pace_rests(&run->trial);
    (void)run_for(run, dice_between(&run->dice, 3 * MINUTE_MS, 4 * MINUTE_MS));
    check_diagnosis(run);
    /* Recovery needs a try for more twice a minute, however low the limit is. A quota gives no
     * warning: its end meets all requests in flight, and those that look for the next one. */
    double tries = seconds / 10;
    if (run->receiver.window_ms > SECOND_MS)
        tries = seconds / 30 * (run->options.max_in_flight + 10);
    double least = 0.9 * fmin(run->limit, offered) * seconds;
    /* A receiver that saves nothing up does not make good the time of a refused try. */
    bool has_no_burst =
        run->receiver.window_requests == 1 || (run->trouble == BUCKET && run->receiver.burst == 0);
    if (has_no_burst)
        least -= fmin(seconds / 10, least / 3);
    double wanted = 0;
    double one_by_one = 0;
    double delivered = 0;
    double refused_max = 0;
    double refused = 0;
    double timed_out = 0;
    for (int i = 0; i < PERIODS; i++) {
        struct trial_counts counts = run_for(run, phase_ms(run));
        wanted += least;
        one_by_one += 0.9 * seconds * SECOND_MS / (double)latency_ms(run);
        delivered += counts.delivered;
        refused_max += 0.1 * counts.delivered + tries;
        refused += counts.refused;
        timed_out += counts.timed_out;
        if (wanted <= delivered && refused <= refused_max && timed_out <= 0.02 * delivered)
            break;
    }
    /* Without a burst, it refuses the second of two requests, as a single worker does. That mistake
     * counts as a near miss. */
    if (has_no_burst && delivered >= one_by_one)
        wanted = as_near_miss(wanted, delivered);
    /* An earlier trouble has switched throttling off. That too is a near miss, once it is over. */
    if (rests && !trial_pace_rests(&run->trial))
        refused = fmin(refused, refused_max * (100 + NEAR_MISS_PERCENT) / 100);
    expect_at_most(run, LIMIT, wanted, delivered);
    expect_at_most(run, REFUSALS, refused, refused_max);
    expect_at_most(run, TIME_OUTS, timed_out, 0.02 * delivered);
}

static void check_outage(struct run *run)
{
    uint64_t ms = (uint64_t)spread(run, 2 * SECOND_MS, 180 * MINUTE_MS);
    if (run->trial.publish_ms != 0 && ms > 5000 * (uint64_t)run->trial.publish_ms)
        ms = 5000 * (uint64_t)run->trial.publish_ms;
    if (!run->is_well) /* While successes still come in, it is no outage. */
        (void)run_for(run, 2 * latency_ms(run));
    /* For a message that has always been refused, one more refusal is no sign of an outage. */
    bool refuses = run->receiver.rejection == 429 || run->receiver.rejection == 503;
    uint32_t bad = refuses ? trial_at_last_refusal(&run->trial) : 0;
    uint32_t dead = run_for(run, ms).dead;
    /* The first failure counts, and may be the last of a message that had failed before. */
    expect_at_most(run, DEAD, dead, run->is_well ? 0 : run->options.max_in_flight + bad);
}

static void check_one_poison(struct run *run)
{
    if (!run->is_well || run->trial.publish_ms == 0 || run->options.ordering != ORDERING_NONE) {
        check_no_harm(run);
        return;
    }
    (void)run_for(run, 10 * MINUTE_MS + 4 * (uint64_t)run->trial.publish_ms);
    /* Behind a gateway, a message that hangs may be the probe of an open circuit. */
    uint64_t hang_ms = run->receiver.rejection == 0 ? run->healthy.gateway_ms : 0;
    expect_at_most(run, ALONE, (double)run_for(run, phase_ms(run)).waited_ms,
                   (double)(2 * SECOND_MS + latency_ms(run) + hang_ms));
}

/* Waits as long as the law allows. */
static void await_recovery(struct run *run, uint64_t trouble_began_ms)
{
    struct trial *trial = &run->trial;
    if (trial->troubled_ms >= trial->now_ms)
        (void)run_for(run, trial->troubled_ms + 1 - trial->now_ms);
    /* Under an order, the backoff of one message holds others. */
    if (dice_chance(&run->dice, 250) ||
        (run->options.ordering != ORDERING_NONE && run->trouble >= QUEUE)) {
        trial_resume(trial);
        return;
    }
    struct circuit circuit = pipeline_statistics(trial->pipeline, trial->now_ms).circuit;
    if (circuit.state == CIRCUIT_OPEN && circuit.error.class != ATTEMPT_CONNECT &&
        circuit.next_probe_ms > trial->now_ms) {
        expect_at_most(run, RECOVERY, (double)(circuit.next_probe_ms - trial->now_ms),
                       fmin((double)(trial->now_ms - trouble_began_ms + SECOND_MS),
                            run->options.retry_seconds * SECOND_MS));
        (void)run_for(run, circuit.next_probe_ms - trial->now_ms);
    }
    (void)run_for(run, 30 * SECOND_MS);
}

static void check_recovery(struct run *run, uint64_t trouble_began_ms)
{
    struct trial *trial = &run->trial;
    uint32_t publish_ms = trial->publish_ms;
    trial_change(trial, run->healthy);
    await_recovery(run, trouble_began_ms);
    /* Only a backlog shows the full rate. A window needs some round trips to open. */
    trial->publish_ms = 0;
    (void)run_for(run, 16 * latency_ms(run));
    uint64_t ms = 20 * latency_ms(run);
    double wanted = least_of(full_rate(run) * (double)ms / 1000);
    uint32_t delivered = run_for(run, ms).delivered;
    /* The longest hold of the window must end. It is usual after a limit that other failures hide. */
    if (is_held_at_16(run, wanted, delivered)) {
        if (run->trouble != MIXED)
            expect_at_most(run, RECOVERY, as_near_miss(wanted, delivered), delivered);
        (void)run_for(run, (LONGEST_HOLD / NARROW_IN_FLIGHT + 32) * latency_ms(run));
        delivered = run_for(run, ms).delivered;
    }
    expect_at_most(run, RECOVERY, wanted, delivered);
    trial->publish_ms = publish_ms;
    trial_resume(trial);
    for (int i = 0; i < 1000 && (trial->retries.count > 0 ||
                                 (publish_ms != 0 && trial->tried + 1 < trial->published));
         i++)
        (void)run_for(run, ms);
}

/* Returns a bit for each law that is broken. */
static uint32_t run_seed(uint64_t seed, enum trial_mutant mutant)
{
    struct run run = {.seed = seed, .dice = {seed}, .is_well = true};
    uint64_t trouble_began_ms = 0;
    begin_run(&run);
    run.trial.mutant = mutant;
    (void)run_for(&run, 3 * latency_ms(&run));
    for (int phase = 0; phase < PHASES; phase++) {
        begin_phase(&run);
        if (run.is_well)
            trouble_began_ms = run.began_ms;
        if (run.trouble <= QUEUE)
            check_limit(&run);
        else if (run.trouble == OUTAGE)
            check_outage(&run);
        else if (run.trouble == ONE_POISON)
            check_one_poison(&run);
        else
            check_no_harm(&run);
        /* A backoff or an open circuit may rightly outlast the next phase. */
        run.is_well = dice_chance(&run.dice, 500) || pipeline_in_outage(run.trial.pipeline) ||
                      (run.options.ordering != ORDERING_NONE && run.trouble >= QUEUE);
        if (run.is_well)
            check_recovery(&run, trouble_began_ms);
    }
    trial_close(&run.trial);
    return run.broken;
}

/* ---- Beside a plain sender ---- */

/* Returns any status of a failure but 410, which pauses the publisher; or 0 for a request that hangs. */
static uint16_t failure_status(struct run *run)
{
    uint16_t any = (uint16_t)dice_between(&run->dice, 300, 599);
    return PICK(run, 0, 400, 404, 429, 429, 500, 502, 503, 503, 504, any == 410 ? 409 : any);
}

/* Adds a bulk or a stream, of which a share or all get this status. Returns when it ends. */
static uint64_t add_messages(struct run *run, struct traffic *traffic, uint16_t status,
                             uint64_t at_ms)
{
    enum { REFUSED_IN_A_ROW = 4 };
    bool is_refusal = status == 429 || status == 503;
    double gap_ms =
        dice_chance(&run->dice, 300) ? 0 : SECOND_MS / full_rate(run) * spread(run, 1, 1000);
    uint32_t count = (uint32_t)fmin(spread(run, 10, 10000), 10 + 30 * MINUTE_MS / (gap_ms + 1));
    uint64_t percent = is_refusal                     ? dice_below(&run->dice, 34)
                       : dice_chance(&run->dice, 400) ? 100
                                                      : dice_below(&run->dice, 91);
    for (uint32_t i = 0, in_a_row = 0; i < count; i++) {
        bool fails =
            dice_below(&run->dice, 100) < percent && !(is_refusal && in_a_row == REFUSED_IN_A_ROW);
        in_a_row = fails ? in_a_row + 1 : 0;
        traffic_add(traffic, at_ms + (uint64_t)(i * gap_ms), fails ? status : 200);
    }
    return at_ms + (uint64_t)(count * gap_ms);
}

/* Returns how long a probe with this message takes, until the next one may begin. */
static uint64_t probe_ms(const struct traffic *traffic, uint32_t index)
{
    struct attempt attempt = traffic_answer(traffic, index, 0).attempt;
    return attempt.duration_ms +
           (attempt.status == 0 || attempt_means(&attempt, MEANS_DOWN) ? SECOND_MS : 50);
}

/* Returns how long the eight retries of a refusal that use no attempt keep the window busy. That is
 * longer than a probe only in a window of less than eight. */
static uint64_t free_retries_ms(const struct run *run, const struct traffic *traffic,
                                uint32_t index)
{
    struct attempt attempt = traffic_answer(traffic, index, 0).attempt;
    return attempt_means(&attempt, MEANS_REFUSED)
               ? 8 * attempt.duration_ms / promised_options(run).max_in_flight
               : 0;
}

static void check_arrivals(struct run *run, const struct traffic *traffic)
{
    uint64_t allowed_ms = MINUTE_MS;
    for (uint32_t i = 0; i < traffic->count && (run->broken & FAR_MISS) == 0; i++) {
        const struct traffic_message *message = &traffic->messages[i];
        if (message->status != 200) {
            allowed_ms += MAX(probe_ms(traffic, i), free_retries_ms(run, traffic, i));
            run->receiver.rejection = message->status;
        }
        if (message->plain_ms == 0)
            continue;
        while (message->arrived_ms == 0 && run->trial.now_ms <= message->plain_ms + allowed_ms)
            (void)run_for(run, 10 * SECOND_MS);
        uint64_t arrived_ms = message->arrived_ms != 0 ? message->arrived_ms : run->trial.now_ms;
        run->began_ms = message->plain_ms;
        expect_at_most(run, PLAIN, (double)arrived_ms - (double)message->plain_ms,
                       (double)allowed_ms);
    }
}

/* Returns a bit for each law that is broken. */
static uint32_t run_beside_plain_sender(uint64_t seed, enum trial_mutant mutant)
{
    struct run run = {.seed = seed, .dice = {~seed}, .trouble = POISON};
    begin_run(&run);
    /* Like the plain sender, it gives up no message: that would free a key for further ones. */
    run.options.max_attempts = 1000;
    trial_close(&run.trial);
    trial_open(&run.trial, &run.options, run.healthy);
    struct traffic traffic = {.receiver = run.trial.receiver};
    run.receiver = run.healthy;
    run.trial.mutant = mutant;
    run.trial.traffic = &traffic;
    run.trial.keys = PICK(&run, 50, TRIAL_KEYS, 5000, 60000);
    uint16_t status = failure_status(&run);
    uint64_t at_ms = run.trial.now_ms;
    for (int phase = 0; phase < PHASES; phase++) {
        at_ms = add_messages(&run, &traffic, dice_chance(&run.dice, 200) ? 200 : status, at_ms);
        if (dice_chance(&run.dice, 500))
            at_ms += (uint64_t)spread(&run, SECOND_MS, 120 * MINUTE_MS);
        traffic_add(&traffic, at_ms, 200);
        if (dice_chance(&run.dice, 200))
            status = failure_status(&run);
    }
    const struct publisher_options promised = promised_options(&run);
    traffic_send_plainly(&traffic, &promised, run.trial.keys, at_ms + 120 * (uint64_t)MINUTE_MS);
    check_arrivals(&run, &traffic);
    trial_close(&run.trial);
    free(traffic.messages);
    return run.broken;
}

/* ---- Tests ---- */

/* Returns false for seeds that would only cost time, because few receivers test these laws. */
static bool may_break(uint64_t seed, enum law law)
{
    struct run run = {.dice = {seed}};
    begin_run(&run);
    begin_phase(&run);
    trial_close(&run.trial);
    if (law == DEAD)
        return run.trouble == OUTAGE && run.receiver.rejection == 502 &&
               run.options.max_attempts < 100;
    if (law == ALONE)
        return run.trouble == ONE_POISON && run.receiver.rejection == 429 &&
               run.receiver.says_retry_after && run.trial.publish_ms != 0;
    return law != TIME_OUTS || (run.trouble == QUEUE && run.receiver.workers == 1);
}

static void check_seeds(uint32_t (*run)(uint64_t seed, enum trial_mutant mutant))
{
    struct seeds seeds = seeds_chosen(MIN((int)SEEDS, (int)DEFAULT_SEEDS));
    uint32_t red = 0;
    uint64_t near_misses = 0;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        uint32_t broken = run(seed, TRIAL_ALL_RULES);
        if (seed <= SEEDS || (broken & FAR_MISS) != 0)
            red += broken != 0;
        else
            near_misses += broken != 0;
    }
    assert_int_equal(red, 0);
    uint64_t allowed = (seeds.last - seeds.first + 1) * NEAR_MISSES_PER_1000 / 1000;
    if (near_misses > allowed)
        fail_msg("%u seeds have near misses, and %u may", (unsigned)near_misses, (unsigned)allowed);
}

static void test_generated_receivers_keep_the_laws(void **state)
{
    (void)state;
    check_seeds(run_seed);
}

static void test_generated_bad_messages_stop_no_good_ones(void **state)
{
    (void)state;
    check_seeds(run_beside_plain_sender);
}

static void test_a_message_that_is_parked_during_a_read_is_unparked_once(void **state)
{
    (void)state;
    assert_int_equal(run_seed(1002429267, TRIAL_ALL_RULES), 0);
}

/* Of their messages, 7 % always get 502, 11 % always 404, and 25 % always 500 behind a rate limit. */
static void test_the_retries_of_bad_messages_do_not_narrow_a_wide_window(void **)
{
    assert_int_equal(run_seed(973989313, TRIAL_ALL_RULES), 0);
    assert_int_equal(run_seed(973988598, TRIAL_ALL_RULES), 0);
    assert_int_equal(run_seed(973994994, TRIAL_ALL_RULES), 0);
}

static void test_each_law_breaks_without_its_rule(void **state)
{
    static const enum trial_mutant mutants[] = {
        [HARM] = TRIAL_NEVER_GIVES_UP,   [LIMIT] = TRIAL_NO_PACE,
        [REFUSALS] = TRIAL_NO_PACE,      [RECOVERY] = TRIAL_NEVER_GROWS,
        [BACKOFF] = TRIAL_RETRIES_EARLY, [TURN] = TRIAL_RETRIES_LAST,
        [DEAD] = TRIAL_NO_GATEWAY,       [ALONE] = TRIAL_NO_SUSPECTS,
        [RATE] = TRIAL_STALE_RATE,       [TIME_OUTS] = TRIAL_NO_PACE};
    /* A search that takes long begins at a seed that once broke its law. */
    static const uint64_t first_seeds[] = {
        [HARM] = 8, [LIMIT] = 4, [RECOVERY] = 10, [BACKOFF] = 28, [TIME_OUTS] = 433};
    (void)state;
    for (enum law law = HARM; law <= TIME_OUTS; law++) {
        uint64_t seed = MAX(first_seeds[law], 1);
        while (!may_break(seed, law) || (run_seed(seed, mutants[law]) & 1u << law) == 0)
            if (++seed > 5000)
                fail_msg("no seed breaks the law \"%s\"", laws[law]);
        assert_int_equal(run_seed(seed, TRIAL_ALL_RULES), 0);
        printf("%s: broken by seed %u\n", laws[law], (unsigned)seed);
    }
}

static void test_bad_messages_stop_good_ones_without_either_rule(void **state)
{
    static const enum trial_mutant mutants[] = {TRIAL_PLANNED_PROBES, TRIAL_NO_SUSPECTS};
    (void)state;
    for (size_t i = 0; i < sizeof mutants / sizeof *mutants; i++) {
        uint64_t seed = 1;
        while ((run_beside_plain_sender(seed, mutants[i]) & 1u << PLAIN) == 0)
            assert_true(++seed < 200);
        assert_int_equal(run_beside_plain_sender(seed, TRIAL_ALL_RULES), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_generated_receivers_keep_the_laws),
        cmocka_unit_test(test_generated_bad_messages_stop_no_good_ones),
        cmocka_unit_test(test_bad_messages_stop_good_ones_without_either_rule),
        cmocka_unit_test(test_a_message_that_is_parked_during_a_read_is_unparked_once),
        cmocka_unit_test(test_the_retries_of_bad_messages_do_not_narrow_a_wide_window),
        cmocka_unit_test(test_each_law_breaks_without_its_rule),
    };
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (getenv("POSTOFFICE_SEED") != NULL)
        cmocka_set_test_filter("test_generated_*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
