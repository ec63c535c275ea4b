/* pace.h - finds how many requests a second a target accepts, once it has refused some; without
 * I/O.
 *
 * A *run* lasts from one refusal to the next, with successes between them. The target's rate
 * limiter had no spare capacity at either end. So the run *proves* that the limit is at least the
 * rate at which the target accepted requests during the run.
 *
 *          measured              refused
 *     FREE ---------> RAMP <===============> HOLD ---. refused: a lower rate, and less trust
 *      ^               |         18 seconds    | ^---'
 *      |    no refusal |                       |
 *      `---------------'-----------------------' no trust is left: a *rest* of some minutes
 *
 * The allowed rate is a base, plus an extra part that doubles each second, so that throttling ends
 * soon after its cause does. The extra part is negligible at first (the *hold*), then grows
 * noticeably (the *ramp*), and equals the base at the *knee*. In the state FREE, the rate is not
 * limited.
 *
 * A real rate limit causes refusals only on the ramp. Refusals during the hold suggest that the
 * load is not their cause, and lower the *trust* that pacing helps.
 *
 * In each state, the gap between requests keeps doubling while the target accepts almost nothing.
 *
 * Times are milliseconds. Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_PACE_H
#define POSTOFFICE_DELIVERY_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* A zero-initialised pace does not limit requests. */
struct pace {
    double base; /* The base rate in requests a second; 0: no limit. */
    /* The requests a second that the target has been measured to accept between two refusals. If
     * `base` is higher, then `base` is a guess. */
    double proven;
    /* How many requests the target's rate limiter is assumed to accept in a burst. It grows
     * whenever a guessed rate turns out to be too high. */
    double burst;
    /* A score for the evidence that the publisher's request rate causes the refusals. When it
     * falls below 0, pacing stops. */
    double trust;
    /* The allowed rate rises with time; this is when it reaches twice `base`. While `base` is 0,
     * this is instead the time from which pacing may begin again. */
    double knee_ms;
    /* The time between requests while the target refuses nearly all of them. */
    double wait_ms;
    double next_ms;      /* When the next request may be sent. */
    uint64_t refused_ms; /* When the pace last reacted to a refusal. */
    uint64_t run_ms;     /* When the current run (the time between two refusals) began. */
    /* The number of the first request since `run_ms`, plus one for each request that the target did
     * not accept. So `sent - first` counts the accepted requests. */
    uint32_t first;
    uint32_t sent; /* The number of the next request. */
};

/* A request that has ended. */
struct paced_request {
    uint32_t number; /* The request's number from pace_sent(). */
    uint64_t sent_ms;
    uint32_t ahead;  /* How many other messages were in flight when this request was sent. */
    uint32_t others; /* How many other messages were in flight when this request ended. */
    /* How many of `others` were sent before this request; set only for a refusal. */
    uint32_t older;
    /* When the request was sent, more than half of the allowed number of messages were open. */
    bool is_full;
    uint32_t duration_ms;
    uint32_t pause_ms; /* The response's Retry-After; 0: none. */
};

static inline bool pace_backs_off(const struct pace *pace)
{
    return pace->wait_ms >= 1;
}
static inline bool pace_is_free(const struct pace *pace)
{
    return pace->base == 0 && !pace_backs_off(pace);
}
/* Returns the current rate in requests a second; 0: no limit. */
double pace_rate(const struct pace *pace, uint64_t now_ms);
/* Returns when the next request may be sent, which is now_ms if it need not wait. */
uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms);

/* Notes that a request is sent, and returns its number. */
uint32_t pace_sent(struct pace *pace, uint64_t now_ms);
void pace_succeeded(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
void pace_refused(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
/* Notes `count` refusals that say nothing about the rate. They do not change the pace, but are no
 * longer counted as accepted requests. */
void pace_overlook(struct pace *pace, uint32_t count);
/* Notes a request that never went out, as when a Retry-After came while it was connecting.
 * Otherwise it would count as a request that the target accepted. */
void pace_not_sent(struct pace *pace, uint32_t number, uint64_t sent_ms);
/* Returns the requests a second that the target is assumed to accept; 0: not known. Pass it to
 * window_refused(), which blames a limit on concurrent requests for the refusal of `request` only
 * if that limit allows at least this rate. */
double pace_rate_to_explain(const struct pace *pace, const struct paced_request *request);
/* Forgets all that was measured, so that requests are not paced. */
void pace_forget(struct pace *pace);

#endif
