/* pace.h - finds how much a target takes that says "slower"; without I/O.
 *
 * A target limits either the requests that it has at once, like a pool of workers, or their rate.
 *
 *     FREE --refusal, others in flight--> WINDOW --refusal that no window explains--> RATE
 *      ^  `-----------------------refusal of the only request--------------------------^
 *      `----------------- the limit has grown beyond what the publisher uses
 *
 * WINDOW: each refusal leaves the requests that the target has kept, and a time-out half of them.
 * One more is tried after some successes, as in TCP.
 *
 * RATE: after a refusal the requests wait ever longer until one succeeds. Then the rate is searched
 * between one that held and one that was refused: doubled while there is no such upper bound, then
 * bisected. Once the two are close it creeps up, so that about one request in thirty is refused. If
 * refusals cost a pause, each rate is held for longer, and they are rarer.
 *
 * Times are milliseconds. Thread: the loop; plain data. */
#ifndef POSTOFFICE_DELIVERY_PACE_H
#define POSTOFFICE_DELIVERY_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* Zero-initialised: FREE. */
struct pace {
    uint32_t window;      /* 0: no limit. */
    uint32_t window_high; /* The last one that was refused; 0: none. */
    double rate;          /* Requests a second; 0: not known. */
    double low;           /* A rate that held; 0: none. */
    double high;          /* A rate that was refused; 0: none. */
    double first;         /* What the target took between its first two refusals. */
    double next_ms;       /* Of the next request. */
    uint32_t wait_ms;     /* Between requests, until one succeeds; 0: the last one did. */
    uint64_t refused_ms;  /* When those waits began. */
    uint32_t long_waits;  /* Refusals in a row after which one interval was too short. */
    uint32_t hold_ms;     /* What the last refusal cost: its Retry-After, or such a wait. */
    /* Counts reactions. What was sent before the last one is no reason for another. */
    uint32_t round;
    /* Successes since the target's last refusal ended; it had nothing saved up then. */
    uint32_t taken;
    uint64_t taken_since_ms;
    /* Since the rate or window was last changed: */
    uint64_t step_ms;
    uint32_t sent;
    uint32_t successes;
    uint32_t full_successes; /* Those with a full window. */
    /* Since the last refusal: */
    uint32_t raises; /* Those of the window, or by creeping. */
    bool has_held;   /* A rate has lasted for a step. */
};

struct pace_limits {
    uint32_t window;      /* The publisher's own. */
    uint32_t window_step; /* Messages in one request. */
    uint32_t wait_ms_max;
};

/* A request that has ended. */
struct pace_request {
    uint64_t sent_ms;
    uint32_t round;  /* What pace_sent() returned. */
    uint32_t others; /* Still in flight. */
    bool is_slow;    /* It came near its time-out. */
};

static inline bool pace_is_free(const struct pace *pace)
{
    return pace->window == 0 && pace->rate == 0 && pace->wait_ms == 0;
}
/* Returns requests a second; 0: no limit. */
double pace_rate(const struct pace *pace);
/* Returns when the next request may be sent: now_ms if it may now. */
uint64_t pace_next_ms(const struct pace *pace, uint64_t now_ms);
/* Notes a request, and returns its round. */
uint32_t pace_sent(struct pace *pace, uint64_t now_ms);

void pace_succeeded(struct pace *pace, const struct pace_limits *limits,
                    const struct pace_request *request, uint64_t now_ms);
/* The target has refused it. `hold_ms`: its Retry-After, or 0. */
void pace_refused(struct pace *pace, const struct pace_limits *limits,
                  const struct pace_request *request, uint32_t hold_ms, uint64_t now_ms);
/* The target or its line was too slow for it. */
void pace_overloaded(struct pace *pace, const struct pace_request *request, uint64_t now_ms);

/* Returns whether slowing down has not ended the refusals, so that they may have another cause. */
bool pace_has_collapsed(const struct pace *pace);
/* Forgets what was found, and begins with this window; 0: FREE. */
void pace_restart(struct pace *pace, uint32_t window);
/* Lets the next request go now. */
void pace_skip_wait(struct pace *pace);

#endif
