/* pace.h - finds how many requests a second a target takes that refuses some; without I/O.
 *
 * A *run* lasts from one refusal to the next, with successes between them. The target had nothing
 * saved up at either end, so the run *proves* that its limit is at least what it took meanwhile.
 *
 *          measured              refused
 *     FREE ---------> RAMP <===============> HOLD ---. refused: a lower rate, and less trust
 *      ^               |         18 seconds    | ^---'
 *      |    no refusal |                       |
 *      `---------------'-----------------------' no trust is left: a *rest* of some minutes
 *
 * The rate is a base, plus a part that doubles each second and equals the base at the *knee*. So no
 * throttle outlasts its cause. A real limit refuses on the ramp; refusals that ignore the load also
 * come during the hold. In each state, waits double while the target takes next to nothing.
 *
 * Times are milliseconds. Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_PACE_H
#define POSTOFFICE_DELIVERY_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* Zero-initialised: free. */
struct pace {
    double base;         /* Requests a second; 0: no limit. */
    double proven;       /* The base's floor; above it, the base is a guess. */
    double burst;        /* Requests that a guess allows for; it grows with each wrong one. */
    double trust;        /* That the load causes the refusals. */
    double knee_ms;      /* Without a limit: the end of the rest. */
    double wait_ms;      /* The backoff. */
    double next_ms;      /* Of the next request. */
    uint64_t refused_ms; /* The last reaction. */
    uint64_t run_ms;     /* When the run began, ... */
    uint32_t first;      /* ... and the number of its first request, plus its refusals. */
    uint32_t sent;       /* The number of the next request. */
};

/* A request that has ended. */
struct paced_request {
    uint32_t number; /* What pace_sent() returned. */
    uint64_t sent_ms;
    uint32_t ahead;  /* Messages of other requests in flight then, ... */
    uint32_t others; /* ... and now. */
    uint32_t older;  /* Of a refusal: those of the others that were sent before it. */
    bool is_full;    /* Most of the window was in use. */
    uint32_t duration_ms;
    uint32_t pause_ms; /* Its Retry-After; 0: none. */
};

static inline bool pace_backs_off(const struct pace *pace)
{
    return pace->wait_ms >= 1;
}
static inline bool pace_is_free(const struct pace *pace)
{
    return pace->base == 0 && !pace_backs_off(pace);
}
/* Returns requests a second; 0: no limit. */
double pace_rate(const struct pace *pace, uint64_t now_ms);
/* Returns when the next request may be sent: now_ms if it may now. */
uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms);

/* Notes a request, and returns its number. */
uint32_t pace_sent(struct pace *pace, uint64_t now_ms);
void pace_succeeded(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
void pace_refused(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
/* Notes refusals that say nothing more about the rate. */
void pace_overlook(struct pace *pace, uint32_t count);
/* Notes a request that never went out, as when a Retry-After came while it was connecting. It would
 * count as one that the target took. */
void pace_not_sent(struct pace *pace, uint32_t number, uint64_t sent_ms);
/* Returns the rate that another cause of this refusal must allow to be plausible; 0: not known. */
double pace_rate_to_explain(const struct pace *pace, const struct paced_request *request);
/* Makes it free. */
void pace_forget(struct pace *pace);

#endif
