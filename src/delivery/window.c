#include "window.h"

#include <math.h>

enum {
    FIRST_REQUESTS = 16,
    VOTES = 3, /* So many refusals or time-outs that agree are no chance. */
    HOLD_MS = 20 * 1000,
    HOLD_SUCCESSES = 32, /* They end a hold sooner, if a refusal costs no pause. */
    QUICK_MS = 100,      /* Shorter latencies tell more about this node than about the target. */
};

static uint32_t least(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

uint32_t window_size(const struct window *window, struct window_limits limits)
{
    uint32_t size = window->size != 0 ? window->size : FIRST_REQUESTS * limits.request;
    return least(size > limits.request ? size : limits.request, limits.most);
}

bool window_is_limited(const struct window *window, struct window_limits limits)
{
    return window->hold_ms != 0 && window_size(window, limits) < limits.most;
}

void window_forget(struct window *window, struct window_limits limits)
{
    bool has_grown = window->size > FIRST_REQUESTS * limits.request;
    *window = (struct window){.size = has_grown ? window->size : 0};
}

static void begin_round(struct window *window, uint32_t size, uint32_t growth, uint64_t now_ms)
{
    window->size = size;
    window->growth = growth;
    window->round_ms = now_ms;
    window->successes = 0;
    window->sum_ms = 0;
}

/* Returns whether the target is slow even without a queue. */
static bool is_slow_alone(const struct window *window, double timeout_ms)
{
    return window->alone_ms > timeout_ms / 3;
}

static void end_round(struct window *window, struct window_limits limits, uint64_t now_ms)
{
    uint32_t size = window_size(window, limits);
    uint32_t before = size - least(window->growth, size - 1);
    double mean_ms = window->sum_ms / window->successes;
    double timeout_ms = window->timeout_ms != 0 ? window->timeout_ms : limits.timeout_ms;
    double growth =
        window->votes < VOTES ? size : fmin(size, fmax(limits.request, 4 * window->growth));
    /* All of the growth may go into a queue. */
    growth = fmin(growth, size * (0.6 * timeout_ms / (fmax(mean_ms, window->latency_ms) + 1) - 1));
    if (is_slow_alone(window, timeout_ms))
        growth = fmax(growth, ceil(size / 2.0));
    if (before < size && size > FIRST_REQUESTS * limits.request && mean_ms > QUICK_MS &&
        mean_ms > window->before_ms * (size + before) / (2 * before)) {
        size = before;
        window->hold_ms = now_ms + HOLD_MS;
    }
    if (now_ms < window->hold_ms || growth < 0)
        growth = 0;
    uint32_t added = least((uint32_t)growth, limits.most - size);
    if (window->growth != 0 && added != 0)
        window->hold_ms = 0;
    window->before_ms = mean_ms;
    begin_round(window, size + added, added, now_ms);
}

void window_succeeded(struct window *window, struct window_limits limits,
                      const struct paced_request *request, uint64_t now_ms)
{
    if (now_ms < window->round_ms) /* The clock was set back. */
        window->round_ms = window->hold_ms = 0;
    window->latency_ms = (window->latency_ms + request->duration_ms) / 2;
    window->timeouts = 0;
    if (request->ahead == 0)
        window->alone_ms = request->duration_ms;
    if (request->duration_ms > window->timeout_ms)
        window->timeout_ms = 0;
    if (window->hold_successes != 0 && --window->hold_successes == 0 && !window->pauses &&
        window->votes >= VOTES)
        window->hold_ms = now_ms;
    if (request->sent_ms < window->round_ms || !request->is_full)
        return;
    window->sum_ms += request->duration_ms;
    if (++window->successes >= window_size(window, limits))
        end_round(window, limits, now_ms);
}

bool window_refused(struct window *window, struct window_limits limits,
                    const struct paced_request *request, double rate, uint64_t now_ms)
{
    bool was_pool = window->votes >= VOTES;
    if (!was_pool && rate == 0)
        return false;
    /* A pool refuses much faster than it works, and its size must allow the known rate. */
    bool is_plausible = window->latency_ms > 2 * request->duration_ms &&
                        1000.0 * request->older > 0.9 * rate * window->latency_ms;
    if (request->older != window->pool || !is_plausible)
        window->votes -= least(window->votes, 2);
    else if (window->hold_successes != HOLD_SUCCESSES)
        window->votes += window->votes < 2 * VOTES;
    if (window->votes == 0)
        window->pool = request->older;
    window->hold_successes = HOLD_SUCCESSES;
    window->pauses = request->pause_ms != 0;
    if (window->votes >= VOTES) {
        window->hold_ms = now_ms + HOLD_MS;
        begin_round(window, least(window_size(window, limits), window->pool), 0, now_ms);
    } else if (was_pool) {
        *window = (struct window){.latency_ms = window->latency_ms};
    }
    return window->votes >= VOTES;
}

void window_halve(struct window *window, struct window_limits limits, uint32_t others,
                  uint64_t now_ms)
{
    window->hold_ms = now_ms + HOLD_MS;
    begin_round(window, least(window_size(window, limits), others / 2 + 1), 0, now_ms);
}

void window_timed_out(struct window *window, struct window_limits limits,
                      const struct paced_request *request, uint64_t now_ms)
{
    if (request->duration_ms < 5 * QUICK_MS || window->latency_ms < request->duration_ms / 2)
        return;
    if (is_slow_alone(window, request->duration_ms) && ++window->timeouts < VOTES)
        return;
    window->timeout_ms = request->duration_ms;
    window_halve(window, limits, request->ahead, now_ms);
}
