/* pace.h - finds how many requests a second a target accepts; without I/O. Pacing begins only after
 * the target has refused some requests.
 *
 * A *run* is the time from one refusal to the next, with successes in between. The target's rate
 * limiter was exhausted at both ends of the run. So its limit is at least the rate that it accepted
 * during the run. That rate is called *proven*.
 *
 * The allowed rate is a base plus an extra part. The extra part doubles each second, so that
 * throttling ends soon after its cause does. There are three states:
 *
 * - FREE: the rate is not limited.
 * - HOLD: the extra part is still negligible.
 * - RAMP: the extra part grows noticeably. The moment when it equals the base is the *knee*.
 *
 *          measured              refused
 *     FREE ---------> RAMP <===============> HOLD ---. refused: a lower rate, and less trust
 *      ^               |         18 seconds    | ^---'
 *      |    no refusal |                       |
 *      `---------------'-----------------------' no trust is left: a *rest* of some minutes
 *
 * *Trust* is a score for the belief that pacing helps. A real rate limit causes refusals only in
 * RAMP. A refusal in HOLD suggests another cause than the load, so it lowers the trust.
 *
 * In every state, the gap between requests keeps doubling while the target accepts almost nothing.
 *
 * Times are milliseconds. Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_PACE_H
#define POSTOFFICE_DELIVERY_PACE_H

#include <stdint.h>

/* A zero-initialised pace does not limit requests. */
struct pace {
    double base; /* The base rate in requests a second; 0: no limit. */
    /* The rate that the target has accepted between two refusals, in requests a second. This rate
     * is measured, whereas a higher `base` is only a guess. */
    double proven;
    /* A guess at how many requests the target's rate limiter lets through in one burst. A burst
     * makes the target's limit look higher than it is. The guess grows whenever an estimated rate
     * turns out to be too high. */
    double burst;
    /* A score for the belief that sending too fast causes the refusals. Pacing stops when the score
     * falls below 0. */
    double trust;
    /* The time at which the allowed rate will have risen to twice `base`.
     *
     * The member has a second use while pacing is off (`base` is 0). It is then the time from which
     * pacing may begin again. */
    double knee_ms;
    /* The time between requests while the target refuses nearly all of them. */
    double wait_ms;
    double next_ms;      /* When the next request may be sent. */
    uint64_t refused_ms; /* When the pace last reacted to a refusal. */
    /* When the current measurement began. A measurement (a run) lasts from one refusal to the
     * next. */
    uint64_t run_ms;
    /* The value to subtract from `sent` to get the number of requests accepted since `run_ms`. At
     * `run_ms` it is set to the number of the measurement's first request. It grows by one for each
     * request that is not accepted. */
    uint32_t first;
    uint32_t sent; /* The number of the next request. */
};

/* A request that has ended. */
struct paced_request {
    uint32_t number; /* The request's number from pace_sent(). */
    uint64_t sent_ms;
    uint32_t ahead; /* How many other messages were in flight when this request was sent. */
    /* How many other messages were in flight when this request ended. Unlike `ahead`, it includes
     * messages that were sent later. */
    uint32_t others;
    /* How many of the messages in `others` were sent before this request. It is set only if
     * controller_needs_older() says so. */
    uint32_t older;
    /* More than half of the allowed messages were in flight when the request was sent. Only such a
     * request can raise that limit (window.h). */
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
/* Leaves `count` refused requests out of the measurement, without changing the allowed rate. Call
 * it for refusals that are no evidence of a rate limit. Without it, the measurement takes a sent
 * request for an accepted one unless pace_refused() reports it. */
void pace_overlook(struct pace *pace, uint32_t count);
/* Notes a request that never went out, as when a Retry-After came while it was connecting.
 * Otherwise it would count as a request that the target accepted. */
void pace_not_sent(struct pace *pace, uint32_t number, uint64_t sent_ms);
/* Returns how many requests a second the target is assumed to accept; 0: not known. Call it after
 * the target has refused `request`, and pass the result to window_refused(). That function guesses
 * the target's limit of concurrent requests, and rejects a guess that is too low for this rate. */
double pace_rate_to_explain(const struct pace *pace, const struct paced_request *request);
/* Forgets all that was measured, so that requests are not paced. */
void pace_forget(struct pace *pace);

#endif
