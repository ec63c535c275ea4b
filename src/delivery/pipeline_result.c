/* Results of requests: what is logged about the message, and what they say about the target.
 *
 *   2xx                             delivered
 *   429 or 503 with Retry-After     held; uses no attempt, ten times in a row
 *   410                             failed, and the publisher is paused
 *   the message may have arrived,
 *   AT_MOST_ONCE                    ambiguous
 *   no status while the circuit is
 *   open                            retried; uses no attempt
 *   a kept connection breaks before
 *   any response, AT_LEAST_ONCE;
 *   or 408 on a kept connection     sent again at once over a new connection,
 *                                   marked if in doubt; once a grant. If the publisher is
 *                                   held back: retried later; uses no attempt
 *   the message can never be
 *   delivered (FAULT_OF_MESSAGE)    dead, unless it blocks an order
 *   the target must be repaired
 *   (FAULT_OF_TARGET)               retried; uses no attempt
 *   anything else                   retried after a backoff; dead when all
 *                                   attempts are used, unless the message
 *                                   blocks an order
 *
 * The result of a request to a replaced target counts only for the message, which is then retried
 * at once. A kept connection that breaks is no failure of the target either. */
#include "pipeline_internal.h"

#include "backoff.h"
#include "storage/model/attempt.h"

#include <stdio.h>
#include <stdlib.h>

enum { HOLDS_MAX = 10 }; /* Retry-After answers in a row without an attempt. */

/* Returns the time at which the message expires, or UINT64_MAX. Messages that a user has retried or
 * replayed do not expire. */
static uint64_t expires_ms(const struct pipeline *pipeline, const struct slot *slot)
{
    uint32_t seconds = pipeline->options.expire_after_seconds;
    if (seconds == 0 || slot->replay_id != 0 || slot->budget_from > 0)
        return UINT64_MAX;
    return message_since_ms(&slot->shared->message) + (uint64_t)seconds * 1000u;
}

/* With a wrong clock nothing expires. */
bool pipeline_has_expired(const struct pipeline *pipeline, const struct slot *slot, uint64_t now_ms)
{
    return !pipeline->restrictions->clock_wrong && expires_ms(pipeline, slot) <= now_ms;
}

/* ---- The outcome of an attempt ---- */

static void delivered(struct pipeline *pipeline, const struct slot *slot, struct outcome *outcome,
                      uint64_t now_ms)
{
    struct breaker_options options = pipeline_breaker_options(pipeline);
    uint64_t since_ms = message_since_ms(&slot->shared->message);
    outcome->state = DELIVERY_DELIVERED;
    if (!slot->old_target)
        breaker_succeeded(&pipeline->breaker, &options, now_ms);
    if (slot->replay_id == 0)
        histogram_add(&pipeline->metrics->end_to_end, now_ms > since_ms ? now_ms - since_ms : 0);
    delivery_rate_add(&pipeline->rate, now_ms);
}

static void hold_publisher(struct pipeline *pipeline, uint64_t until_ms)
{
    if (until_ms > pipeline->throttle.until_ms) {
        pipeline->throttle.until_ms = until_ms;
        pipeline->throttle.changed = true;
    }
    breaker_held(&pipeline->breaker, until_ms);
}

static void blame_target(struct pipeline *pipeline, const struct slot *slot,
                         const struct attempt *attempt, uint64_t now_ms)
{
    struct breaker_options options = pipeline_breaker_options(pipeline);
    if (breaker_failed(&pipeline->breaker, &options, slot->position, attempt, slot->probe,
                       random_next(&pipeline->random), now_ms)) {
        pipeline->metrics->circuits++;
        pipeline->probes.new_count = 0;
        pipeline->probes.new_next = false;
    }
    if (attempt->status == 410 && pipeline->run == PIPELINE_RUNNING)
        pipeline->run = PIPELINE_GONE;
}

/* Returns when to retry: after the backoff, or when the message expires. With a wrong clock nothing
 * expires, and the message would be retried over and over. */
static uint64_t retry_ms(struct pipeline *pipeline, const struct slot *slot, uint32_t attempts,
                         uint64_t now_ms)
{
    uint64_t next_ms =
        now_ms + backoff_ms(pipeline->options.retry_seconds, pipeline->options.retry_seconds_max,
                            attempts, random_next(&pipeline->random));
    uint64_t latest_ms =
        pipeline->restrictions->clock_wrong ? UINT64_MAX : expires_ms(pipeline, slot);
    return next_ms < latest_ms ? next_ms : latest_ms;
}

static void failed(struct pipeline *pipeline, const struct slot *slot, struct outcome *outcome,
                   bool stale_connection, enum target_fault fault, uint64_t now_ms)
{
    const struct attempt *attempt = &outcome->attempt;
    uint32_t attempts = budget_used(attempt->number, slot->budget_from);
    bool was_open = breaker_is_open(&pipeline->breaker);
    if (!slot->old_target && !stale_connection && fault != FAULT_OF_MESSAGE)
        blame_target(pipeline, slot, attempt, now_ms);
    if (pipeline->options.guarantee == AT_MOST_ONCE && attempt_may_have_arrived(attempt)) {
        outcome->state = DELIVERY_AMBIGUOUS;
        return;
    }
    outcome->state = DELIVERY_RETRYING;
    outcome->next_attempt_ms = retry_ms(pipeline, slot, attempts, now_ms);
    outcome->uncounted = (attempt->status == 0 && (was_open || slot->old_target)) ||
                         stale_connection || fault == FAULT_OF_TARGET;
    if (slot->old_target || stale_connection)
        outcome->next_attempt_ms = now_ms;
    else if (outcome->uncounted && breaker_is_open(&pipeline->breaker))
        outcome->next_attempt_ms = pipeline->breaker.circuit.next_probe_ms;
    bool last = attempts >= pipeline->options.max_attempts || fault == FAULT_OF_MESSAGE;
    if (!outcome->uncounted && last && !(slot->ordered && pipeline->order.stuck_blocks))
        outcome->state = DELIVERY_DEAD;
}

/* Decides the outcome of the slot's attempt. */
static void decide(struct pipeline *pipeline, struct slot *slot, uint64_t hold_until_ms,
                   bool stale_connection, enum target_fault fault, uint64_t now_ms)
{
    struct outcome *outcome = &slot->outcome;
    bool held = hold_until_ms > now_ms;
    *outcome = (struct outcome){.position = slot->position, .attempt = outcome->attempt};
    if (held && !slot->old_target)
        hold_publisher(pipeline, hold_until_ms);
    if (outcome->attempt.class == ATTEMPT_OK) {
        delivered(pipeline, slot, outcome, now_ms);
    } else if (held && slot->holds < HOLDS_MAX) {
        outcome->state = DELIVERY_RETRYING;
        outcome->uncounted = true;
        outcome->held = true;
        outcome->next_attempt_ms = slot->old_target ? now_ms : hold_until_ms;
    } else {
        failed(pipeline, slot, outcome, stale_connection, fault, now_ms);
        outcome->held = held; /* The next ones in the row use attempts, too. */
    }
    pipeline->metrics->dead += outcome->state == DELIVERY_DEAD;
    pipeline->metrics->ambiguous += outcome->state == DELIVERY_AMBIGUOUS;
    slots_move(&pipeline->slots, slot, SLOT_ANSWERED);
}

/* Gives the slot its own copy of the texts that its attempt has borrowed. */
static void copy_texts(struct slot *slot)
{
    struct attempt *attempt = &slot->outcome.attempt;
    size_t response = attempt->response.length;
    size_t headers = attempt->headers.length;
    free(slot->texts);
    slot->texts = NULL;
    if (response + headers == 0)
        return;
    slot->texts = memory_new(response + headers);
    if (response > 0)
        memcpy(slot->texts, attempt->response.data, response);
    if (headers > 0)
        memcpy(slot->texts + response, attempt->headers.data, headers);
    attempt->response = slice_of(slot->texts, response);
    attempt->headers = slice_of(slot->texts + response, headers);
}

/* A stale connection counts as a failure the second time in a row, so that no receiver can make us
 * send forever. The first time, the message is sent again under its grant: a next leader would find
 * it open. */
bool pipeline_report(struct pipeline *pipeline, const struct target_result *result, uint64_t now_ms)
{
    const struct attempt *attempt = result->attempt;
    struct slot *slot = slots_of_token(&pipeline->slots, result->token);
    if (slot == NULL || slot->state != SLOT_SENDING)
        return result->end != TARGET_NOT_SENT;
    if (result->end == TARGET_NOT_SENT) {
        pipeline->bucket = pipeline->wire; /* It has its token back. */
        slots_send_again(&pipeline->slots, slot);
        return false;
    }
    slot->outcome.attempt = *attempt;
    slot->outcome.attempt.number = slot->attempt;
    slot->outcome.attempt.maybe_duplicate = slot->doubt;
    copy_texts(slot);
    bool stale = result->end == TARGET_STALE && !slot->repeated;
    bool doubt = attempt_may_have_arrived(attempt);
    if (stale && (pipeline->options.guarantee == AT_LEAST_ONCE || !doubt)) {
        slot->repeated = true;
        slot->doubt |= doubt;
        slot->undecided |= doubt;
        slots_send_again(&pipeline->slots, slot);
        return false;
    }
    if ((int)attempt->class < (int)METRICS_CLASSES)
        pipeline->metrics->outcomes[attempt->class]++;
    histogram_add(&pipeline->metrics->delivery, attempt->duration_ms);
    uint64_t latest_ms = now_ms + THROTTLE_MS_MAX;
    decide(pipeline, slot, result->hold_until_ms < latest_ms ? result->hold_until_ms : latest_ms,
           stale, result->fault, now_ms);
    return true;
}

/* ---- Messages that are not sent ---- */

/* They cannot be withdrawn: the log would not know that they may have arrived. */
void pipeline_settle_repeats(struct pipeline *pipeline, uint64_t now_ms)
{
    struct slot *slot;
    uint32_t at = 0;
    while ((slot = slots_next(&pipeline->slots, SLOT_READY, &at)) != NULL) {
        if (!slot->repeated)
            continue;
        pipeline->metrics->outcomes[slot->outcome.attempt.class]++;
        decide(pipeline, slot, 0, true, FAULT_UNKNOWN, now_ms);
    }
}

static void settle(struct pipeline *pipeline, struct slot *slot, enum delivery_state state,
                   enum attempt_class class, const char *words, uint64_t now_ms)
{
    slot->outcome = (struct outcome){.position = slot->position,
                                     .state = state,
                                     .attempt = {.number = slot->attempt,
                                                 .class = class,
                                                 .started_ms = now_ms,
                                                 .maybe_duplicate = slot->doubt,
                                                 .response = slice_text(words)}};
    copy_texts(slot);
    slots_move(&pipeline->slots, slot, SLOT_ANSWERED);
    pipeline->metrics->dead += state == DELIVERY_DEAD;
    pipeline->metrics->ambiguous += state == DELIVERY_AMBIGUOUS;
}

static void expire(struct pipeline *pipeline, struct slot *slot, uint64_t now_ms)
{
    char words[96];
    snprintf(words, sizeof words, "not delivered within %u seconds: expire_after_seconds",
             pipeline->options.expire_after_seconds);
    settle(pipeline, slot, DELIVERY_DEAD, ATTEMPT_EXPIRED, words, now_ms);
    pipeline->metrics->outcomes[ATTEMPT_EXPIRED]++;
}

void pipeline_settle_unsent(struct pipeline *pipeline, uint64_t now_ms)
{
    struct slot *slot;
    uint32_t at = 0;
    while ((slot = slots_next(&pipeline->slots, SLOT_READY, &at)) != NULL) {
        if (slot->shared->message.lost)
            settle(pipeline, slot, DELIVERY_DEAD, ATTEMPT_PROTOCOL,
                   "not sent: the message is damaged on the node's disk", now_ms);
        /* It may have arrived before AT_MOST_ONCE was set. */
        else if (pipeline->options.guarantee == AT_MOST_ONCE && slot->undecided)
            settle(pipeline, slot, DELIVERY_AMBIGUOUS, ATTEMPT_PROTOCOL,
                   "not sent: it may have arrived before a recover or restore, or before "
                   "at_most_once was set",
                   now_ms);
        else if (pipeline_has_expired(pipeline, slot, now_ms))
            expire(pipeline, slot, now_ms);
    }
}
