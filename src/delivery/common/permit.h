/* permit.h - lets another thread decide whether a dispatched request may still go out, without
 * asking the loop.
 *
 * Each pipeline has an *issuer*, which gives each of the pipeline's requests a *permit*. A permit
 * is valid until its deadline. It becomes invalid earlier if the issuer revokes it, or if a
 * Retry-After holds the publisher back.
 *
 * A permit must never allow a request that pipeline_admit() would refuse. The simulation checks
 * this rule. So if you add a reason to hold a request back, revoke the request's permit too.
 *
 * Times are wall-clock milliseconds. */
#ifndef POSTOFFICE_DELIVERY_PERMIT_H
#define POSTOFFICE_DELIVERY_PERMIT_H

#include "bucket.h"

struct permit_issuer;

struct permit {
    /* The issuer of this permit, or NULL if the request is a user's test of the target. Call
     * permit_issuer_ref() to keep the pointer. */
    struct permit_issuer *issuer;
    /* How often the issuer had revoked its permits when it issued this one. The permit is invalid
     * once the issuer's count differs. */
    uint32_t generation;
    uint64_t dispatched_ms;
    uint64_t until_ms;
};

/* ---- Issuing and revoking permits, only on the event loop's thread ---- */

struct permit_issuer *permit_issuer_new(void);
void permit_issuer_ref(struct permit_issuer *issuer);
void permit_issuer_unref(struct permit_issuer *issuer);

struct permit permit_issue(struct permit_issuer *issuer, uint64_t dispatched_ms, uint64_t until_ms);
/* Invalidates all permits that the issuer has issued so far. */
void permit_issuer_revoke(struct permit_issuer *issuer);
/* Revokes all permits of the issuer, and notes that nobody waits for the results of their
 * requests. */
void permit_issuer_close(struct permit_issuer *issuer);
bool permit_issuer_is_closed(const struct permit_issuer *issuer);
/* Holds all of the issuer's requests back until this time. It replaces any earlier hold. */
void permit_issuer_hold(struct permit_issuer *issuer, uint64_t until_ms);
/* Limits the issuer to `rate` requests a minute; 0: no limit. */
void permit_issuer_limit(struct permit_issuer *issuer, uint32_t rate, uint64_t now_ms);
/* Returns a copy of the token bucket of the issuer's rate limit. */
struct bucket permit_issuer_bucket(struct permit_issuer *issuer);
/* A request takes its token once it has a connection. So the issuer knows whether one has got that
 * far since the last that could not connect. */
void permit_issuer_note_unreachable(struct permit_issuer *issuer);
bool permit_issuer_has_connected(const struct permit_issuer *issuer);

/* ---- Checking and suspending permits, on any thread ---- */

/* Returns whether the request may go out now, apart from the rate limit. */
bool permit_is_valid(const struct permit *permit, uint64_t now_ms);
/* Takes a token from the rate limit's bucket for the request. Returns false if the bucket is
 * empty. */
bool permit_take_token(const struct permit *permit, uint64_t now_ms);

/* Makes all permits of the issuer invalid until permit_issuer_resume().
 *
 * A sending thread calls it as soon as a response has a Retry-After header. That header may pause
 * the whole publisher, but only the event loop can decide this. Resume once the loop has handled
 * the response. */
void permit_issuer_suspend(struct permit_issuer *issuer);
void permit_issuer_resume(struct permit_issuer *issuer);

#endif
