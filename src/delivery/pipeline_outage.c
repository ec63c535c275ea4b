/* What a publisher sends while its circuit is open.
 *
 * A *probe* is one message, after the backoff of the breaker. A *check* only connects, and is no
 * business of the log. It costs the target nothing, so it needs no backoff, and when it succeeds the
 * probe follows at once. */
#include "pipeline_internal.h"

#include "backoff.h"
#include "storage/model/attempt.h"

enum {
    /* With the five seconds of a check, a line that has returned is found within thirty. */
    CHECK_MS_MIN = 18 * 1000,
    CHECK_MS_SPREAD = 4 * 1000,
    CHECK_TICK_MS = 250,    /* The checks of many publishers share a turn of the loop. */
    EARLY_PROBES_MAX = 128, /* In one outage: each leaves a record in the store. */
    AGED_MS = 60 * 1000,    /* The strictest receivers refuse a webhook from this age on. */
    AGED_GAP_MS = 50,       /* Between probes with such ones: the secret may just be wrong. */
};

static const struct attempt *cause_of(const struct pipeline *pipeline)
{
    return &pipeline->controller.breaker.circuit.error;
}

/* Up to 0.4.0 a leader planned retries for its next probe, which may be an hour away. */
static void replan_inherited(struct pipeline *pipeline, uint64_t now_ms)
{
    if (pipeline->outage.is_inherited)
        pipeline_replan(pipeline, now_ms);
}

/* A receiver may refuse a webhook for a time in it that the node cannot renew. Unless probes pass all
 * such messages quickly, the new ones are too old as well when their turn comes. */
static bool may_have_aged(const struct slot *slot, const struct attempt *attempt, uint64_t now_ms)
{
    return (attempt->status == 401 || attempt->status == 403) &&
           slot->shared->message.encoding != ENCODING_NONE &&
           slot->shared->message.received_ms + AGED_MS < now_ms;
}

void outage_note(struct pipeline *pipeline, const struct slot *slot, const struct attempt *attempt,
                 bool was_open, uint64_t now_ms)
{
    bool is_open = pipeline_in_outage(pipeline);
    if (is_open) {
        pipeline->outage.probed_ms = now_ms;
        pipeline->outage.probed_retry = slot->failed;
        pipeline->outage.probed_aged = pipeline->options.body_format == BODY_ORIGINAL &&
                                       !slot->failed && may_have_aged(slot, attempt, now_ms);
        if (pipeline->outage.probed_aged)
            pipeline->outage.early_probes = 0;
        pipeline->outage.check_ms = 0;
    }
    if (is_open && !was_open) {
        pipeline->metrics->circuits++;
        pipeline->outage.early_probes = 0;
        pipeline->outage.is_inherited = false;
    }
    if (was_open && !is_open)
        replan_inherited(pipeline, now_ms);
}

/* ---- Probes ---- */

/* Returns whether the messages that have failed may be to blame, so that a new one would arrive. */
static bool prefers_new(const struct pipeline *pipeline)
{
    return !attempt_had_no_connection(cause_of(pipeline));
}

/* A new message waits for seconds_retry at most, and only for a moment if the last probe had failed
 * before. Under AT_MOST_ONCE that could cost it. */
static void plan_early_probe(struct pipeline *pipeline, uint64_t now_ms)
{
    const struct publisher_options *options = &pipeline->options;
    struct breaker *breaker = &pipeline->controller.breaker;
    if (pipeline->outage.probed_ms == 0 || pipeline->outage.probed_ms > now_ms)
        pipeline->outage.probed_ms = now_ms;
    uint64_t at_ms = pipeline->outage.probed_ms + (pipeline->outage.probed_retry
                                                       ? BREAKER_FIRST_PROBE_MS
                                                       : backoff_ms_max(options->retry_seconds));
    if (pipeline->outage.probed_aged)
        at_ms = pipeline->outage.probed_ms + AGED_GAP_MS;
    if (!prefers_new(pipeline) || options->ordering == ORDERING_STRICT ||
        pipeline->feed.next > pipeline->feed.last_position ||
        pipeline->outage.early_probes >= EARLY_PROBES_MAX || pipeline->throttle.until_ms > at_ms ||
        (options->guarantee == AT_MOST_ONCE && attempt_may_have_arrived(cause_of(pipeline))) ||
        breaker_wake_ms(breaker, now_ms) <= at_ms)
        return;
    pipeline->outage.early_probes++;
    breaker_probe_by(breaker, at_ms > now_ms ? at_ms : now_ms);
}

/* Returns whether a retry can be a probe, now or after a read. */
static bool due_may_come(const struct pipeline *pipeline, uint64_t now_ms)
{
    const struct retries *retries = &pipeline->retries;
    return retries->due.count > 0 || pending_in_flight(&retries->read) ||
           retries->replan.from_ms != 0 ||
           (retries->first_due_ms != 0 && retries->first_due_ms <= now_ms);
}

/* Returns whether a message that was never tried can be a probe. */
static bool new_may_come(const struct pipeline *pipeline)
{
    const struct feed *feed = &pipeline->feed;
    return (feed->ahead.count > 0 || pending_in_flight(&feed->read) ||
            feed->from <= feed->last_position) &&
           !unpark_comes_first(pipeline);
}

/* If there is neither a new message nor a retry, a parked one is the probe: those in front of it may
 * have been settled without being sent. */
void outage_probe(struct pipeline *pipeline, uint64_t now_ms, struct pipeline_effects *effects)
{
    bool due = due_may_come(pipeline, now_ms);
    if (new_may_come(pipeline) && (prefers_new(pipeline) || !due)) {
        pipeline_grant(pipeline, 1, now_ms, effects);
        if (effects->grant.examined > 0 || pipeline->feed.ahead.count == 0)
            return; /* Otherwise the order needs a retry first. */
    }
    if (pipeline_propose_due(pipeline, 1, now_ms, effects) == 0 && !due)
        unpark_step(pipeline, 1, now_ms, effects);
}

/* ---- Checks ---- */

static uint64_t plan_check(struct pipeline *pipeline, uint64_t now_ms)
{
    uint64_t *check_ms = &pipeline->outage.check_ms;
    if (*check_ms == 0 || *check_ms > now_ms + CHECK_MS_MIN + CHECK_MS_SPREAD) {
        *check_ms = now_ms + CHECK_MS_MIN + random_next(&pipeline->random) % CHECK_MS_SPREAD;
        *check_ms -= *check_ms % CHECK_TICK_MS;
    }
    if (*check_ms <= now_ms)
        pipeline->outage.check = CHECK_DUE;
    return *check_ms;
}

uint64_t outage_plan(struct pipeline *pipeline, bool stopped, uint64_t now_ms)
{
    if (pipeline->outage.check == CHECK_DUE)
        pipeline->outage.check = CHECK_NONE;
    if (stopped || !pipeline_in_outage(pipeline))
        return 0;
    plan_early_probe(pipeline, now_ms);
    bool waits = breaker_wake_ms(&pipeline->controller.breaker, now_ms) != 0;
    return waits && attempt_was_unreachable(cause_of(pipeline)) &&
                   pipeline->outage.check == CHECK_NONE
               ? plan_check(pipeline, now_ms)
               : 0;
}

void outage_send_check(struct pipeline *pipeline, struct delivery_send *ret_send)
{
    pipeline->outage.check = CHECK_SENT;
    *ret_send = pipeline_empty_send(pipeline, PIPELINE_CHECK_TOKEN);
    ret_send->fresh = true;
    ret_send->check = true;
}

/* Another failure, such as a bad certificate, is news too: the probe logs it. */
void outage_check_ended(struct pipeline *pipeline, const struct target_result *result,
                        uint64_t now_ms)
{
    bool is_news = result->end == TARGET_NOT_SENT ? pipeline->outage.check == CHECK_CONNECTED
                                                  : !attempt_was_unreachable(result->attempt);
    pipeline->outage.check = CHECK_NONE;
    pipeline->outage.check_ms = 0;
    if (is_news && pipeline_in_outage(pipeline)) {
        breaker_probe_by(&pipeline->controller.breaker, now_ms);
        replan_inherited(pipeline, now_ms);
    }
}
