#include "pace.h"

#include <math.h>

enum {
    FIRST_WAIT_MS = 20,
    /* Longer waits grow by a quarter only: the end of a fixed window should not be overslept. */
    DOUBLED_WAIT_MS = 1000,
    CATCH_UP_MS = 4, /* A request that is so late does not delay the next one. */

    STEP_SUCCESSES = 4,
    DOUBLING_MS = 100,       /* Of a step while the rate doubles; with Retry-After, ... */
    DOUBLING_MS_MAX = 1000,  /* ... up to this, ... */
    DOUBLING_SUCCESSES = 32, /* ... or until so many have arrived. */
    HOLD_MS_MAX = 60 * 1000, /* A longer Retry-After makes no step longer. */
    CREEP_HOLDS = 4,         /* A creeping step lasts for so many Retry-Afters. */
    CREEP_RAISES = 12,       /* Then the limit has probably risen, and the steps grow. */

    WINDOW_SUCCESSES = 32, /* Before the first raise; each further one needs half. */
    WINDOW_HOLDS = 30,
    /* A pool of workers refuses a larger window sooner. */
    WINDOW_PROOF = 8,
    CROWD = 4, /* Fewer requests are not what makes one slow. */
    COLLAPSE = 4,
};

static const double CLOSE = 1.1; /* Rates within this factor are not bisected. */
static const double LOW_SHARE = 0.91;
static const double CREEP = 0.005;

static uint64_t since(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

static void begin_step(struct pace *pace, uint64_t now_ms)
{
    pace->step_ms = now_ms;
    pace->sent = 0;
    pace->successes = 0;
    pace->full_successes = 0;
}

void pace_restart(struct pace *pace, uint32_t window)
{
    *pace = (struct pace){.window = window, .round = pace->round + 1};
}

/* ---- Sending ---- */

double pace_rate(const struct pace *pace)
{
    if (pace->wait_ms == 0)
        return pace->rate;
    return pace->rate == 0 ? 1000.0 / pace->wait_ms : fmin(pace->rate, 1000.0 / pace->wait_ms);
}

uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms)
{
    double left_ms = pace->next_ms - (double)now_ms;
    /* More than one interval is left only if the clock was set back. */
    if (left_ms <= 0 || pace_rate(pace) == 0 || left_ms > 1000 / pace_rate(pace) + 1000)
        return now_ms;
    return now_ms + (uint64_t)ceil(left_ms);
}

uint32_t pace_sent(struct pace *pace, uint64_t now_ms)
{
    double rate = pace_rate(pace);
    if (rate != 0) {
        double now = (double)now_ms;
        double due_ms = fmin(pace->next_ms, now);
        pace->next_ms = (pace->wait_ms != 0 ? now : fmax(due_ms, now - CATCH_UP_MS)) + 1000 / rate;
        pace->sent++;
    }
    return pace->round;
}

void pace_skip_wait(struct pace *pace)
{
    pace->next_ms = 0;
}

/* ---- The window ---- */

static void lower_window(struct pace *pace, uint32_t window, uint64_t now_ms)
{
    if (pace->window == 0 || window < pace->window)
        pace->window = window;
    pace->raises = 0;
    pace->has_held = false;
    begin_step(pace, now_ms);
}

static void raise_window(struct pace *pace, const struct pace_limits *limits,
                         const struct pace_request *request, uint64_t now_ms)
{
    bool is_known = pace->window + limits->window_step < pace->window_high;
    uint32_t needed = request->is_slow               ? 2 * WINDOW_SUCCESSES
                      : is_known || pace->raises > 2 ? STEP_SUCCESSES
                                                     : (uint32_t)WINDOW_SUCCESSES >> pace->raises;
    uint64_t lasts_ms = pace->raises == 0 && !is_known ? (uint64_t)pace->hold_ms * WINDOW_HOLDS : 0;
    pace->successes++;
    pace->full_successes += request->others + 1 >= pace->window;
    if (pace->successes < needed ||
        since(pace->step_ms, now_ms) < (lasts_ms < HOLD_MS_MAX ? lasts_ms : HOLD_MS_MAX))
        return;
    pace->window += limits->window_step;
    pace->raises += !is_known;
    pace->has_held = true;
    begin_step(pace, now_ms);
    if (pace->window >= limits->window)
        pace->window = 0;
}

void pace_overloaded(struct pace *pace, const struct pace_request *request, uint64_t now_ms)
{
    bool was_full = pace->window != 0 && request->others + 1 >= pace->window;
    if (request->round != pace->round || (request->others + 1 < CROWD && !was_full))
        return;
    pace->round++;
    pace->window_high = 0;
    lower_window(pace, request->others / 2 + 1, now_ms);
}

/* ---- The rate ---- */

static void set_rate(struct pace *pace, double rate, uint64_t now_ms)
{
    pace->rate = rate;
    pace->next_ms = fmin(pace->next_ms, (double)now_ms + 1000 / rate);
    begin_step(pace, now_ms);
}

static void begin_wait(struct pace *pace, uint64_t now_ms)
{
    pace->window = 0;
    pace->refused_ms = now_ms;
    if (pace->rate == 0) {
        pace->wait_ms = FIRST_WAIT_MS;
        return;
    }
    if (pace->rate <= pace->low * CLOSE) /* The rate that held may do so no longer. */
        pace->low = pace->has_held ? pace->rate * LOW_SHARE : 0;
    if (pace->raises > CREEP_RAISES) /* Saved tokens may have carried the last steps. */
        pace->low = 0;
    pace->high = pace->rate;
    pace->wait_ms = (uint32_t)ceil(1000 / pace->rate / 2);
}

static void wait_more(struct pace *pace)
{
    pace->wait_ms += pace->wait_ms < DOUBLED_WAIT_MS ? pace->wait_ms : pace->wait_ms / 4;
}

/* Lowers the bounds after a long wait, unless it is the first after a rate that held: the target may
 * just have been away. */
static void judge_wait(struct pace *pace, double taken, uint64_t now_ms)
{
    double waited = pace_rate(pace);
    pace->long_waits = waited * 2 < pace->rate ? pace->long_waits + 1 : 0;
    if (pace->long_waits == 0 || (pace->long_waits == 1 && pace->has_held))
        return;
    pace->high = fmin(pace->high, fmax(2 * waited, taken * CLOSE * CLOSE));
    if (pace->has_held)
        pace->hold_ms = (uint32_t)fmax(pace->hold_ms, (double)since(pace->refused_ms, now_ms));
}

/* What the target took between two refusals is a rate that holds. The first wait tells nothing. */
static void end_wait(struct pace *pace, uint64_t sent_ms, uint64_t now_ms)
{
    double taken = 1000.0 * pace->taken / (double)(since(pace->taken_since_ms, sent_ms) + 1);
    double rate = 1000.0 / FIRST_WAIT_MS;
    if (pace->rate != 0) {
        pace->first = pace->first == 0 ? taken : pace->first;
        judge_wait(pace, taken, now_ms);
        pace->low = fmin(fmax(pace->low, taken), pace->high * LOW_SHARE);
        rate = sqrt(pace->low * pace->high);
    }
    pace->round++;
    pace->wait_ms = 0;
    pace->raises = 0;
    pace->has_held = false;
    pace->taken = 0;
    pace->taken_since_ms = sent_ms;
    pace->next_ms = (double)sent_ms + 1000 / rate;
    set_rate(pace, rate, now_ms);
}

static bool is_searching(const struct pace *pace)
{
    return pace->high > pace->rate * CLOSE;
}

static uint64_t step_lasts_ms(const struct pace *pace)
{
    uint64_t hold_ms = pace->hold_ms < HOLD_MS_MAX ? pace->hold_ms : HOLD_MS_MAX;
    if (pace->high != 0)
        return is_searching(pace) ? hold_ms : hold_ms * CREEP_HOLDS;
    if (hold_ms < DOUBLING_MS || pace->successes >= DOUBLING_SUCCESSES)
        return DOUBLING_MS;
    return hold_ms < DOUBLING_MS_MAX ? hold_ms : DOUBLING_MS_MAX;
}

static double next_rate(struct pace *pace)
{
    if (pace->high == 0)
        return pace->rate * 2;
    if (is_searching(pace))
        return sqrt(pace->rate * pace->high);
    double growth = CREEP;
    for (uint32_t i = CREEP_RAISES; i < pace->raises; i++)
        growth *= 1.5;
    if (growth > 0.5)
        pace->high = 0;
    return pace->rate * (1 + growth);
}

static void raise_rate(struct pace *pace, uint64_t now_ms)
{
    uint64_t lasted_ms = since(pace->step_ms, now_ms);
    if (++pace->successes < STEP_SUCCESSES || lasted_ms < step_lasts_ms(pace))
        return;
    bool is_unused = 1000.0 * pace->sent < pace->rate * (double)lasted_ms / 4;
    if (pace->high == 0 && is_unused) {
        pace_restart(pace, 0);
        return;
    }
    pace->raises += !is_searching(pace) && pace->high != 0;
    pace->has_held = true;
    pace->low = pace->rate;
    set_rate(pace, next_rate(pace), now_ms);
}

bool pace_has_collapsed(const struct pace *pace)
{
    return pace->rate < pace->first / COLLAPSE;
}

/* ---- Results ---- */

void pace_succeeded(struct pace *pace, const struct pace_limits *limits,
                    const struct pace_request *request, uint64_t now_ms)
{
    if (now_ms < pace->step_ms) /* The clock was set back. */
        pace->step_ms = pace->taken_since_ms = now_ms;
    if (now_ms < pace->refused_ms)
        pace->refused_ms = 0;
    if (pace->wait_ms != 0 && request->sent_ms > pace->refused_ms)
        end_wait(pace, request->sent_ms, now_ms);
    pace->taken++;
    if (pace->wait_ms != 0 || request->sent_ms < pace->step_ms)
        return;
    if (pace->window != 0)
        raise_window(pace, limits, request, now_ms);
    else if (pace->rate != 0)
        raise_rate(pace, now_ms);
}

void pace_refused(struct pace *pace, const struct pace_limits *limits,
                  const struct pace_request *request, uint32_t hold_ms, uint64_t now_ms)
{
    bool is_proven = pace->has_held && pace->full_successes >= WINDOW_PROOF;
    pace->hold_ms = hold_ms;
    if (pace_rate(pace) == 0 && request->others > 0 && !is_proven) {
        if (pace->has_held || pace->window == 0)
            pace->window_high = pace->window == 0 ? request->others + 1 : pace->window;
        lower_window(pace, request->others, now_ms);
        return;
    }
    if (pace_rate(pace) != 0 && request->round != pace->round)
        return;
    pace->round++;
    if (pace->wait_ms == 0)
        begin_wait(pace, now_ms);
    else
        wait_more(pace);
    if (pace->wait_ms > limits->wait_ms_max)
        pace->wait_ms = limits->wait_ms_max;
    pace->next_ms = (double)(now_ms + pace->wait_ms);
}
