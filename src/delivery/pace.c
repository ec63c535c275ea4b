#include "pace.h"

#include <math.h>

enum {
    FIRST_RATE = 50,
    WAIT_MS_MAX = 8000,
    CATCH_UP_MS = 4, /* A request that is so late does not delay the next one. */
    STEP_MS = 1000,
    LEVEL_HELD = 18,    /* A step adds a 64th, ... */
    LEVEL_DOUBLES = 24, /* ... or as much again. */
    /* So many successes outweigh a refusal, and make a run that says something. */
    MANY = 16,
    MISSES_MAX = 8,
    REST_MS = 60 * 1000,
};

static const double NEAR = 1.1; /* Rates within this factor are the same. */
static const double BACK_OFF = 0.95;
static const double FAR = 8;

/* A run that has ended. */
struct run {
    uint32_t taken;
    double ms;
};

static double growth(uint32_t level)
{
    return 1 + ldexp(1, level < LEVEL_DOUBLES ? (int)level - LEVEL_DOUBLES : 0);
}

void pace_forget(struct pace *pace)
{
    *pace = (struct pace){.sent = pace->sent, .first = pace->sent, .reacted = pace->sent};
}

static void step(struct pace *pace, uint64_t at_ms)
{
    pace->rate = fmin(pace->rate * growth(pace->level++), PACE_RATE_MAX);
    pace->step_ms = at_ms;
    pace->successes = 0;
    if (pace->level != LEVEL_HELD)
        return;
    pace->held = pace->rate / growth(LEVEL_HELD);
    pace->misses =
        pace->sent - pace->first >= MANY ? pace->misses / 3 : (uint32_t)fdim(pace->misses, 2);
    pace->rest_ms = 0;
}

/* ---- Sending ---- */

double pace_rate(const struct pace *pace)
{
    if (pace_is_free(pace))
        return 0;
    return pace->wait_ms != 0 ? 1000.0 / pace->wait_ms : pace->rate;
}

uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms)
{
    double left_ms = pace->next_ms - (double)now_ms;
    /* More than the longest wait is left only if the clock was set back. */
    return left_ms <= 0 || left_ms > WAIT_MS_MAX + 1 ? now_ms : now_ms + (uint64_t)ceil(left_ms);
}

uint32_t pace_sent(struct pace *pace, uint64_t now_ms)
{
    /* The clock was set back, or the numbers will soon be too far apart to compare. */
    if (now_ms < pace->run_ms || pace->sent - pace->reacted > INT32_MAX / 2)
        pace_forget(pace);
    while (pace->rate != 0 && pace->wait_ms == 0 && now_ms >= pace->step_ms + STEP_MS) {
        step(pace, pace->step_ms + STEP_MS);
        if (pace->rate == PACE_RATE_MAX && now_ms > pace->run_ms + REST_MS)
            pace_forget(pace);
    }
    if (!pace_is_free(pace)) {
        double late_ms = pace->sent == pace->reacted ? 0 : fdim((double)now_ms, pace->next_ms);
        pace->next_ms = (double)now_ms - fmin(late_ms, CATCH_UP_MS) + 1000 / pace_rate(pace);
    }
    return pace->sent++;
}

/* ---- The rate of the next run ---- */

static void double_from_the_start(struct pace *pace, double least)
{
    pace->rate = FIRST_RATE;
    pace->level = LEVEL_DOUBLES;
    pace->least = pace->held = least;
}

/* A rest shows what the target takes without a pace. If it was a whole one, that rate is tried, and
 * soon given up. */
static void end_free_run(struct pace *pace, struct run run, uint32_t pause_ms, uint64_t now_ms)
{
    bool rests = now_ms < pace->rest_ms;
    pace->burst = run.taken;
    if (!rests && now_ms < pace->rest_ms + REST_MS) {
        pace->rate = pace->least = pace->held = 1000.0 * run.taken / run.ms;
        pace->misses = MISSES_MAX - 3;
        return;
    }
    double_from_the_start(
        pace, rests && run.ms > pause_ms ? 1000.0 * run.taken / (run.ms + pause_ms) : 0);
    pace->rest_ms = 0;
}

/* Counts the run's misses, and lowers a bound that it has disproved. Returns false if the limit has
 * fallen so far that the search must begin anew. */
static bool judge_run(struct pace *pace, struct run run)
{
    if (pace->level >= LEVEL_HELD) {
        pace->misses += run.taken < MANY && run.ms < LEVEL_HELD * STEP_MS;
        return true;
    }
    /* Several refusals in a row are more like a limit than like chance. */
    bool has_waited = 1000.0 * (run.taken + 3) < pace->rate * (run.ms - pace->pause_ms);
    bool was_guess = pace->rate > pace->held * growth(LEVEL_HELD + 1);
    bool has_fallen =
        !was_guess && pace->rest_ms == 0 && FAR * 1000 * (run.taken + 1) < pace->least * run.ms;
    bool is_again = pace->misses >= 2;
    pace->misses += has_fallen || has_waited || pace->rate * BACK_OFF > NEAR * pace->held ? 1 : 2;
    if (!was_guess) {
        pace->least *= has_waited && pace->pause_ms == 0 ? pow(BACK_OFF, 4) : BACK_OFF;
        pace->held = is_again ? pace->least : BACK_OFF * pace->held;
    }
    return !has_fallen;
}

static void raise_bounds(struct pace *pace, struct run run)
{
    double proven = 1000.0 * (run.taken - 1) / run.ms;
    pace->least = fmin(fmax(pace->least, proven), pace->rate);
    pace->burst = run.taken < pace->burst ? run.taken : pace->burst;
    if (pace->pause_ms != 0) /* During the pause, the target has saved up one burst at most. */
        proven = fmax(proven, 1000.0 * fdim(run.taken, pace->burst + 1) /
                                  (fdim(run.ms, pace->pause_ms) + 1));
    else if (run.ms > 2 * LEVEL_HELD * STEP_MS) /* Only a quota has carried the level rate. */
        pace->held = pace->least;
    pace->held = fmin(fmax(pace->held, proven), 0.99 * pace->rate);
}

/* Returns a rate that the target may take although it is not proven: that of the step before the
 * refusal, less what saved tokens may have carried. `held`: before this run. */
static double guess(const struct pace *pace, struct run run, double held)
{
    if (pace->level <= LEVEL_HELD + 1)
        return 0;
    double rate = pace->rate / growth(pace->level - 1);
    if (pace->rate < 4) /* That step had too few requests to count. */
        rate /= growth(pace->level - 2);
    if (pace->pause_ms == 0)
        return fmin(rate, NEAR * pace->held);
    rate = fmax(rate - pace->burst + 1, rate > NEAR * held ? NEAR * held : 0);
    return fmin(rate, pace->held * (run.ms < LEVEL_HELD * STEP_MS ? FAR : NEAR));
}

static void end_run(struct pace *pace, struct run run)
{
    double held = pace->held;
    if (!judge_run(pace, run)) {
        double_from_the_start(pace, 0);
        return;
    }
    raise_bounds(pace, run);
    double rate = fmax(pace->held, guess(pace, run, held));
    /* While each run finds much more than the last, no rate is worth holding. */
    bool searches = pace->level > LEVEL_HELD + 3 && rate > NEAR * held * growth(LEVEL_HELD);
    /* A short run proves little. Too high a rate costs one refusal; too low a one, a whole run. */
    if (run.ms < LEVEL_HELD * STEP_MS)
        rate = fmax(rate, fmin(pow(BACK_OFF, 4) * pace->rate, 1000.0 * (run.taken + 1) / run.ms));
    if (held == 0 && run.taken < MANY && pace->pause_ms != 0)
        rate = fmax(rate, fmin(pace->rate, FIRST_RATE) / FAR);
    pace->rate = rate;
    pace->level = searches ? LEVEL_HELD : 0;
}

/* ---- Results ---- */

/* What was sent before the last reaction is no reason for another. */
static bool is_news(const struct pace *pace, const struct paced_request *request)
{
    return (int32_t)(request->number - pace->reacted) >= 0;
}

void pace_overlook(struct pace *pace, const struct paced_request *request)
{
    pace->first += pace->rate == 0 || is_news(pace, request);
}

void pace_succeeded(struct pace *pace, const struct paced_request *request, uint64_t now_ms)
{
    if (pace->rate == 0) {
        uint32_t credit = now_ms < pace->rest_ms ? MANY : 1;
        pace->debt -= pace->debt < credit ? pace->debt : credit;
        pace->wait_ms /= 2;
        return;
    }
    if (!is_news(pace, request)) {
        pace->first -= request->sent_ms > pace->run_ms && pace->wait_ms == 0;
        return;
    }
    pace->wait_ms = 0;
    pace->next_ms = fmin(pace->next_ms, (double)now_ms + 1000 / pace->rate);
    pace->successes++;
    /* Where a refusal costs a pause, only the clock ends a level rate. */
    if ((pace->pause_ms != 0 && pace->level < LEVEL_DOUBLES) || pace->rate == PACE_RATE_MAX)
        return;
    if (pace->successes >= 3 + request->others + (pace->pause_ms != 0 ? 2.0 * pace->burst : 0))
        step(pace, now_ms);
}

/* Returns whether a pace without a rate goes on without one. */
static bool tolerates(struct pace *pace, const struct paced_request *request, uint64_t now_ms)
{
    pace->debt += MANY;
    if (now_ms >= pace->rest_ms)
        return request->pause_ms == 0 && pace->debt < 3 * MANY;
    if (pace->debt <= (MANY + request->others) * MANY)
        return true;
    /* Most answers are refusals, so the target is not left to itself even in a rest. */
    pace->debt -= MANY;
    pace->reacted = pace->sent;
    pace->wait_ms = (uint32_t)fmin(1.25 * pace->wait_ms + CATCH_UP_MS, WAIT_MS_MAX);
    return request->pause_ms == 0;
}

/* A search costs some pauses, so longer ones make it rarer. */
static void rest(struct pace *pace, uint64_t now_ms)
{
    double rests = fmin(1 + pace->pause_ms / 1000.0, 5);
    pace_forget(pace);
    pace->run_ms = now_ms;
    pace->rest_ms = now_ms + (uint64_t)(rests * REST_MS);
}

void pace_refused(struct pace *pace, const struct paced_request *request, uint64_t now_ms)
{
    if (!is_news(pace, request) || (pace->rate == 0 && tolerates(pace, request, now_ms))) {
        pace_overlook(pace, request);
        return;
    }
    int32_t taken = (int32_t)(request->number - pace->first);
    struct run run = {.taken = taken > 0 ? (uint32_t)taken : 1,
                      .ms = fdim((double)request->sent_ms, (double)pace->run_ms) + 1};
    if (pace->rate != 0 && taken <= 0) {
        pace->wait_ms =
            (uint32_t)fmin(fmax(2 * pace->wait_ms, ceil(1000 / pace->rate)), WAIT_MS_MAX);
    } else {
        if (pace->rate == 0)
            end_free_run(pace, run, request->pause_ms, now_ms);
        else
            end_run(pace, run);
        pace->rate = fmin(fmax(pace->rate, 1000.0 / WAIT_MS_MAX), BACK_OFF * PACE_RATE_MAX);
        pace->wait_ms = 0;
        pace->run_ms = request->sent_ms;
    }
    uint64_t last_sent_ms = request->number + 1 == pace->sent ? request->sent_ms : now_ms;
    pace->next_ms = (double)last_sent_ms + 1000 / pace_rate(pace);
    pace->first = pace->reacted = pace->sent;
    pace->successes = 0;
    pace->pause_ms = request->pause_ms;
    pace->step_ms = now_ms + pace->pause_ms;
    if (pace->misses >= MISSES_MAX)
        rest(pace, now_ms);
}
