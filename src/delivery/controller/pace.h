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

#include <stdbool.h>
#include <stdint.h>

/* A zero-initialised pace does not limit requests. */
struct pace {
    double base; /* The base rate in requests a second; 0: no limit. */
    /* The rate that the target has accepted between two refusals, in requests a second. This rate
     * is measured, whereas a higher `base` is only a guess. */
    double proven;
    /* The assumed burst size of the target's rate limiter, in requests. It grows whenever a guessed
     * rate turns out to be too high. */
    double burst;
    /* A score for the belief that sending too fast causes the refusals. Pacing stops when the score
     * falls below 0. */
    double trust;
    /* The time at which the rising rate reaches twice `base`. While `base` is 0, the member has
     * another meaning: the time from which pacing may begin again. */
    double knee_ms;
    /* The time between requests while the target refuses nearly all of them. */
    double wait_ms;
    double next_ms;      /* When the next request may be sent. */
    uint64_t refused_ms; /* When the pace last reacted to a refusal. */
    /* When the current measurement began. A measurement (a run) lasts from one refusal to the
     * next. */
    uint64_t run_ms;
    /* An offset that makes `sent - first` the number of requests accepted since `run_ms`. It begins
     * as the number of the run's first request. Each request that is not accepted increments it. */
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
    /* How many of the messages in `others` were sent before this request. It is set only if this
     * request was refused. */
    uint32_t older;
    /* The window (window.h) was more than half full when the request was sent. Only such a request
     * can make the window grow. */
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
/* Notes `count` refusals that are no evidence of a rate limit. The pace stays as it is. The refused
 * requests just stop counting as accepted. */
void pace_overlook(struct pace *pace, uint32_t count);
/* Notes a request that never went out, as when a Retry-After came while it was connecting.
 * Otherwise it would count as a request that the target accepted. */
void pace_not_sent(struct pace *pace, uint32_t number, uint64_t sent_ms);
/* Returns the `rate` argument for window_refused(), after the target has refused `request`. It is
 * the number of requests a second that the target is assumed to accept; 0: not known.
 * window_refused() uses it to rule out a concurrency limit that is too low to allow this rate. */
double pace_rate_to_explain(const struct pace *pace, const struct paced_request *request);
/* Forgets all that was measured, so that requests are not paced. */
void pace_forget(struct pace *pace);

#endif
