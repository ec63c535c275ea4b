/* pace.h - finds how many requests a second a target takes that refuses some; without I/O.
 *
 * A *run* lasts from one refusal to the next, with successes between them. The target had nothing
 * saved up at either end, so its limit is at least what it took meanwhile. Three rules:
 *
 *   - A run begins near a rate that the target has taken. While it takes nothing, the waits double.
 *   - The rate grows in steps, each twice as large as the last: it stays *level* for 18 steps, and
 *     doubles from the 24th on. A step takes a second at most, so no throttle outlasts its cause.
 *   - A real limit refuses nothing at a level rate. If run after run *misses* that, the load is not
 *     the cause, and the pace *rests*: it ignores refusals unless they are most of the answers.
 *
 * Times are milliseconds. Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_PACE_H
#define POSTOFFICE_DELIVERY_PACE_H

#include <stdbool.h>
#include <stdint.h>

enum { PACE_RATE_MAX = 100000 }; /* It limits nothing. */

/* Zero-initialised: free. */
struct pace {
    double rate;        /* Requests a second; 0: no limit. */
    double held;        /* The highest rate that the target is known to take; 0: none. */
    double least;       /* What the best run has delivered, with all its waits. */
    double next_ms;     /* Of the next request. */
    uint32_t wait_ms;   /* Between requests, until one succeeds; 0: the last one did. */
    uint32_t pause_ms;  /* The last refusal's Retry-After. */
    uint64_t run_ms;    /* When the run began, ... */
    uint32_t first;     /* ... and the number of its first request, plus its refusals. */
    uint32_t sent;      /* The number of the next request. */
    uint32_t reacted;   /* That of the first one after the last reaction. */
    uint32_t burst;     /* Those of the shortest run: the target may take so many at any rate. */
    uint64_t step_ms;   /* When the step began, ... */
    uint32_t successes; /* ... and its successes. */
    uint32_t level;     /* The size of the next step. */
    uint32_t misses;    /* Each counts one or two; a level rate that holds lowers them. */
    uint64_t rest_ms;   /* The end of a rest. */
    uint32_t debt;      /* Refusals that successes have not outweighed, while it is free. */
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

static inline bool pace_is_free(const struct pace *pace)
{
    return (pace->rate == 0 || pace->rate == PACE_RATE_MAX) && pace->wait_ms == 0;
}
/* Returns whether it is free because refusals are rare. */
static inline bool pace_is_calm(const struct pace *pace, uint64_t now_ms)
{
    return pace_is_free(pace) && now_ms >= pace->rest_ms;
}
/* Returns requests a second; 0: no limit. */
double pace_rate(const struct pace *pace);
/* Returns when the next request may be sent: now_ms if it may now. */
uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms);

/* Notes a request, and returns its number. */
uint32_t pace_sent(struct pace *pace, uint64_t now_ms);
void pace_succeeded(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
void pace_refused(struct pace *pace, const struct paced_request *request, uint64_t now_ms);
/* Notes a refusal that has another cause than the rate. */
void pace_overlook(struct pace *pace, const struct paced_request *request);
/* Makes it free. Requests in flight no longer count. */
void pace_forget(struct pace *pace);

#endif
