#include "pace.h"

#include <math.h>

enum {
    HOLD_MS = 18 * 1000,
    /* How long RAMP takes to double the base rate (pace.h). It is also the longest wait between
     * two requests during a backoff. */
    RAMP_MS = 8 * 1000,
    REST_MS = 300 * 1000,
    CATCH_UP_MS = 4, /* A request that is at most this late does not delay the next one. */
    MANY = 12,       /* The number of requests that is enough to draw a conclusion. */
    TRUST_FIRST = 2,
    TRUST_LOW = 6,
    /* The highest trust. It is also set when the target refuses most unpaced requests. */
    TRUST_MAX = 40,
    RATE_MAX = 1000 * 1000, /* A rate so high that it limits nothing. */
};

static const double RATE_MIN = 1000.0 / (HOLD_MS + RAMP_MS);
static const double MARGIN = 0.993; /* The factor by which to stay below a measured limit. */
static const double CUT = 0.96;     /* The factor by which to stay below a refused rate. */

/* A run that has ended. */
struct run {
    double taken;
    double ms;      /* The run's length, including the Retry-After at its end. */
    double busy_ms; /* The run's length without that pause. */
    double rate;    /* The rate that the run proves, in requests a second. */
};

void pace_forget(struct pace *pace)
{
    *pace = (struct pace){.sent = pace->sent, .first = pace->sent};
}

/* ---- The ramp ---- */

static double added_rate(const struct pace *pace, uint64_t at_ms)
{
    return fmin(fmax(pace->base, 1) * exp2(((double)at_ms - pace->knee_ms) / 1000), RATE_MAX);
}

static bool is_on_ramp(const struct pace *pace, uint64_t at_ms)
{
    return pace->base != 0 && (double)at_ms >= pace->knee_ms - RAMP_MS;
}

/* Returns by how many seconds a success advances the ramp. Successes speed it up only
 * beyond the knee, where the old limit has evidently gone. */
static double advance(const struct pace *pace, const struct paced_request *request)
{
    bool is_beyond = pace->base != 0 && (double)request->sent_ms > pace->knee_ms;
    return is_beyond ? 1 / (4 * (pace->base + 1) + request->others) : 0;
}

/* ---- Sending ---- */

double pace_rate(const struct pace *pace, uint64_t now_ms)
{
    /* During a backoff, allow four requests in each `wait_ms`. If the target still refuses, that
     * shows quickly, and the full wait applies again. A success ends the backoff, but its
     * response may be slow to come. */
    if (pace_backs_off(pace))
        return fmin(4000 / pace->wait_ms, pace->base != 0 ? pace->base : RATE_MAX);
    return pace->base == 0 ? 0 : pace->base + added_rate(pace, now_ms);
}

uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms)
{
    double left_ms = pace->next_ms - (double)now_ms;
    /* More than the longest wait is left only if the clock was set back. */
    return left_ms <= 0 || left_ms > HOLD_MS + RAMP_MS ? now_ms : now_ms + (uint64_t)ceil(left_ms);
}

static double next_after(const struct pace *pace, double sent_ms, uint64_t now_ms)
{
    if (pace_is_free(pace))
        return 0;
    /* At a low rate the gap could last beyond the knee, so it ends there, but not within a
     * second. */
    return fmin(sent_ms + 1000 / pace_rate(pace, now_ms), fmax(pace->knee_ms, sent_ms + 1000));
}

uint32_t pace_sent(struct pace *pace, uint64_t now_ms)
{
    if (now_ms < pace->refused_ms) /* The clock was set back. */
        pace_forget(pace);
    if (pace->base != 0 && added_rate(pace, now_ms) == RATE_MAX)
        *pace = (struct pace){.sent = pace->sent, .proven = pace->proven};
    double late_ms = pace->sent == pace->first ? 0 : fdim((double)now_ms, pace->next_ms);
    pace->next_ms = next_after(pace, (double)now_ms - fmin(late_ms, CATCH_UP_MS), now_ms);
    return pace->sent++;
}

/* ---- Runs ---- */

/* Returns the number of the next run's first request. Requests that were sent after the
 * refused one, but have already ended, belong to the current run. */
static uint32_t run_end(const struct pace *pace, const struct paced_request *request)
{
    double later = fdim(request->others, request->older);
    return pace->sent - (uint32_t)fmin(later, pace->sent - request->number - 1);
}

static struct run run_until(const struct pace *pace, const struct paced_request *request)
{
    struct run run = {.taken = (int32_t)(run_end(pace, request) - 1 - pace->first),
                      .busy_ms = fdim((double)request->sent_ms, (double)pace->run_ms)};
    run.ms = run.busy_ms + request->pause_ms;
    /* Subtract a margin. A partly refilled token, or refusals that return out of order,
     * would make a short run overstate the rate. */
    double doubt = run.ms < HOLD_MS || pace->base == 0 ? 1.5 : 0.5;
    run.rate = MARGIN * 1000 * (run.taken - doubt) / fmax(run.ms, 1000);
    return run;
}

/* Begins a run after the refusal of `request`. `knee_in_ms` counts from the end of its
 * Retry-After. */
static void begin_run(struct pace *pace, const struct paced_request *request, double knee_in_ms)
{
    pace->run_ms = request->sent_ms + request->pause_ms;
    pace->first = run_end(pace, request);
    pace->knee_ms = (double)pace->refused_ms + request->pause_ms + knee_in_ms;
}

/* Estimates the target's limit. In any span of time, a target accepts at most its limit
 * plus one burst. The result is the highest limit that follows from the whole run, or from
 * the last doublings of its ramp. */
static double guess_limit(const struct pace *pace, const struct paced_request *request,
                          struct run run)
{
    double added = added_rate(pace, request->sent_ms);
    double burst = pace->burst * (1 + (pace->base + added) * advance(pace, request));
    bool has_ramp = is_on_ramp(pace, request->sent_ms);
    double limit =
        1000 * (run.taken - pace->burst - (has_ramp ? 1 : MANY)) / (run.busy_ms + CATCH_UP_MS);
    for (int i = -3; i <= 3 && has_ramp; i++) {
        double span = exp2(i);
        limit = fmax(limit, pace->base + (added * (1 - exp2(-span)) / M_LN2 - burst) / span);
    }
    return fmin(limit, pace->base + added);
}

static void end_ramp(struct pace *pace, struct run run, double limit)
{
    if (run.ms >= HOLD_MS) {
        /* A refusal near the proven rate confirms a real limit. Random refusals would have
         * let the ramp go further. */
        bool is_expected = run.rate < 1.15 * pace->proven;
        pace->trust = is_expected ? pace->trust + 1 + fmin(run.taken / (2 * MANY), 2)
                                  : fmin(pace->trust, TRUST_LOW + pace->trust / 4);
        pace->burst /= 2;
        /* This base has lasted through a hold. The next hold also follows a pause, so it
         * will last again. */
        pace->proven = fmax(pace->proven, fmin(MARGIN * pace->base, run.rate / CUT));
    }
    pace->proven = fmax(pace->proven, run.rate);
    pace->base = fmax(pace->base, fmax(pace->proven, MARGIN * limit));
}

static void end_hold(struct pace *pace, struct run run, double limit)
{
    /* The proven rate may be too high, if a quota was renewed early in the run that proved it. */
    double shortfall =
        fmin(fdim(pace->proven * run.busy_ms, 1000 * (run.taken + 1)) / HOLD_MS, pace->proven / 8);
    /* Rare refusals cost little, and may have another cause than the limit, so the rate is
     * barely cut. */
    bool is_cheap = pace->trust > TRUST_LOW && run.taken >= MANY && run.ms == run.busy_ms;
    double highest = (is_cheap ? MARGIN : CUT) * pace->base;
    /* The refusal of a guessed rate costs less trust than that of a proven one. */
    pace->trust -= MARGIN * pace->base > pace->proven ? 1 : 2;
    pace->burst = fmin(4 * pace->burst + 0.25, 2 * (pace->base + 2));
    pace->proven = fmax(fmin(fmax(pace->proven - shortfall, run.rate), highest), RATE_MIN);
    pace->base = pace->trust < 0 ? 0 : fmax(pace->proven, CUT * limit);
}

static void refuse_paced(struct pace *pace, const struct paced_request *request, struct run run)
{
    if (run.taken <= 0) {
        /* Lower the rate only while the wait is short. A long wait means that a quota is
         * used up, and a lower rate would not help. */
        if (pace->wait_ms < 500 + 2000 / pace->base)
            pace->base = sqrt(pace->base * pace->proven);
        pace->wait_ms = fmin(fmax(2 * pace->wait_ms, 1000 / pace->base), RAMP_MS);
        pace->knee_ms = (double)pace->refused_ms + request->pause_ms + HOLD_MS + RAMP_MS;
        return;
    }
    if (is_on_ramp(pace, request->sent_ms))
        end_ramp(pace, run, guess_limit(pace, request, run));
    else
        end_hold(pace, run, guess_limit(pace, request, run));
    /* Limit the trust at low rates, where a hold of a few requests may pass by chance.
     * Limit it further if Retry-After is long, which makes a wrong rate costly. */
    double cost = fmin(fmax(request->pause_ms / 1000.0, 1), 3);
    pace->trust = fmin(pace->trust, fmin(TRUST_LOW * (1 + pace->proven / cost), TRUST_MAX / cost));
    pace->wait_ms = 0;
    begin_run(pace, request, pace->base == 0 ? cost * REST_MS : HOLD_MS + RAMP_MS);
}

static void refuse_free(struct pace *pace, const struct paced_request *request, struct run run)
{
    bool is_shown = pace->trust == TRUST_MAX;
    bool rests = (double)pace->refused_ms < pace->knee_ms;
    /* A rest ends early if most requests are refused, or if far fewer are accepted than
     * with pacing. */
    bool is_worse = is_shown || (run.busy_ms > request->pause_ms && 8 * run.rate < pace->proven);
    if (pace->run_ms == 0 || (double)request->sent_ms > pace->knee_ms + REST_MS) {
        begin_run(pace, request, 0); /* The first refusal only starts the measurement. */
    } else if (run.ms >= 1000 && run.taken > (is_shown ? 3 : 8) && (!rests || is_worse)) {
        pace->proven = fmax(run.rate, RATE_MIN);
        pace->base = fmax(pace->proven, CUT * 1000 * run.taken / run.ms);
        pace->burst = fmax(0.5, pace->base * request->pause_ms / 1000);
        pace->trust = is_shown ? TRUST_MAX : rests ? TRUST_LOW : TRUST_FIRST;
        pace->wait_ms = 0;
        begin_run(pace, request, 0);
    }
}

/* Returns the least wait between requests while a limit is measured again during a rest. It
 * keeps the rate at a few times the last proven one, because a flood would starve other
 * clients that share the limit. */
static double least_wait_ms(const struct pace *pace, uint64_t now_ms)
{
    bool measures = pace->trust == TRUST_MAX && now_ms < pace->run_ms + 2000;
    return measures && (double)now_ms < pace->knee_ms ? 1000 / (pace->proven + 2) : 0;
}

/* Doubles the wait between requests. The wait begins so small that it has an effect only
 * after many more refusals than successes, which is the sign of a limit. */
static void back_off(struct pace *pace, const struct paced_request *request)
{
    pace->wait_ms = fmax(2 * pace->wait_ms, exp2(-(double)MANY - request->others));
    if (!pace_backs_off(pace))
        return;
    pace->trust = TRUST_MAX;
    double least_ms = fmax(request->duration_ms, least_wait_ms(pace, request->sent_ms));
    pace->wait_ms = fmin(fmax(pace->wait_ms, least_ms), RAMP_MS);
}

/* ---- Results ---- */

void pace_refused(struct pace *pace, const struct paced_request *request, uint64_t now_ms)
{
    struct run run = run_until(pace, request);
    /* A request that was sent before the last reaction to a refusal causes no further reaction. */
    bool is_news = request->sent_ms > pace->refused_ms;
    /* The request belongs to the previous run. */
    if (!is_news && request->sent_ms <= pace->run_ms) {
        pace->first = run_end(pace, request);
        return;
    }
    pace->first++;
    if (pace->base == 0 && (is_news || !pace_backs_off(pace)))
        back_off(pace, request);
    if (!is_news)
        return;
    pace->refused_ms = now_ms;
    if (pace->base == 0)
        refuse_free(pace, request, run);
    else
        refuse_paced(pace, request, run);
    double last_ms = (double)(request->number + 1 == pace->sent ? request->sent_ms : now_ms);
    /* A refused request uses none of the target's limit, so at a low rate the next one need
     * not wait a whole interval. */
    pace->next_ms = pace_backs_off(pace)
                        ? last_ms + pace->wait_ms
                        : fmin(next_after(pace, last_ms, now_ms), last_ms + RAMP_MS / 2.0);
}

void pace_overlook(struct pace *pace, uint32_t count)
{
    pace->first += count;
}

void pace_not_sent(struct pace *pace, uint32_t number, uint64_t sent_ms)
{
    bool is_in_run = sent_ms > pace->run_ms || (int32_t)(number - pace->first) >= 0;
    pace->first += is_in_run;
}

void pace_succeeded(struct pace *pace, const struct paced_request *request, uint64_t now_ms)
{
    if (request->sent_ms < (pace->base != 0 ? pace->refused_ms : pace->run_ms))
        return;
    pace->knee_ms -= 1000 * advance(pace, request);
    pace->wait_ms = pace->base == 0 ? fmax(pace->wait_ms / 4, least_wait_ms(pace, now_ms)) : 0;
    pace->next_ms = fmin(pace->next_ms, next_after(pace, (double)now_ms, now_ms));
}

double pace_rate_to_explain(const struct pace *pace, const struct paced_request *request)
{
    /* After a pause, a rate limit without a burst also accepts only one request. So this is
     * no evidence of a limit on concurrency. */
    if (pace->base == 0 && request->older <= 1 && request->pause_ms != 0)
        return 0;
    /* During RAMP, the rising rate is enough to explain a refusal. So blame a limit on
     * concurrency only if that limit allows more than the proven rate. A limit of one request at
     * a time can be recognised even if no rate is known. */
    return fmax(pace->proven * (is_on_ramp(pace, request->sent_ms) ? 1.1 : 0.8),
                request->older == 1 ? RATE_MIN : 0);
}
