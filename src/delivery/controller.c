#include "controller.h"

#include "storage/model/attempt.h"
#include "storage/model/command.h"

enum {
    CREDIT_FIRST = 4,
    CREDIT_MAX = 16,
    /* A 503 costs one success. A 429 is meant as it is said: only a rare one is overlooked. */
    CREDIT_OF_429 = 16,
    /* A message that has been a suspect so often is to blame for its refusals. */
    HOLDS_OF_429 = 8,
    HOLDS_OF_503 = 5,
    /* A 503 is "between successes" for so long: more than a limit for each minute needs. */
    PATIENCE_MS_MAX = 75 * 1000,
    PATIENCE_MS_PER_RETRY_SECOND = 2500,
    LINK_BYTES_FIRST = 16 * 1024,
    LINK_BYTES_MIN = 1024,
};

/* ---- Limits ---- */

bool controller_sends_batches(const struct publisher_options *options)
{
    return options->type == PUBLISHER_PUBSUB || options->type == PUBLISHER_LINK;
}

uint32_t controller_request_max(const struct publisher_options *options)
{
    return controller_sends_batches(options) ? options->chunk_size : 1;
}

uint32_t controller_window_max(const struct publisher_options *options)
{
    uint64_t messages = (uint64_t)options->max_in_flight * controller_request_max(options);
    return messages < BOUND_OPEN_POSITIONS ? (uint32_t)messages : BOUND_OPEN_POSITIONS;
}

static struct breaker_options breaker_options_of(const struct publisher_options *options)
{
    return (struct breaker_options){.retry_seconds = options->retry_seconds,
                                    .retry_seconds_max = options->retry_seconds_max,
                                    .max_in_flight = controller_window_max(options)};
}

static struct pace_limits pace_limits_of(const struct publisher_options *options)
{
    uint64_t wait_ms = (uint64_t)options->retry_seconds * 1000u;
    return (struct pace_limits){.window = controller_window_max(options),
                                .window_step = controller_request_max(options),
                                .wait_ms_max = wait_ms < THROTTLE_MS_MAX ? (uint32_t)wait_ms
                                                                         : THROTTLE_MS_MAX};
}

uint32_t controller_window(const struct controller *controller,
                           const struct publisher_options *options, uint64_t now_ms)
{
    struct breaker_options limits = breaker_options_of(options);
    uint32_t window = breaker_window(&controller->breaker, &limits, now_ms);
    uint32_t paced = controller->pace.window;
    return paced != 0 && paced < window ? paced : window;
}

size_t controller_request_bytes(const struct controller *controller,
                                const struct publisher_options *options)
{
    if (options->type != PUBLISHER_LINK)
        return BOUND_SEQUENCE_REQUEST_BYTES;
    return controller->request_bytes != 0 ? controller->request_bytes : LINK_BYTES_FIRST;
}

void controller_size_request(struct controller *controller, const struct publisher_options *options,
                             size_t bytes, const struct target_result *result)
{
    const struct attempt *attempt = result->attempt;
    uint32_t timeout_ms = options->timeout_seconds * 1000u;
    size_t most = controller_request_bytes(controller, options);
    if (result->follows || result->end != TARGET_ATTEMPTED)
        return;
    /* A full topic may have room for less. */
    if (attempt->status == 413 || attempt->status == 507 || attempt->status == 504 ||
        attempt->status == 408 || attempt->duration_ms > timeout_ms / 2 ||
        (attempt->status == 0 && attempt_may_have_arrived(attempt)))
        most = (bytes < most ? bytes : most) / 2;
    else if (attempt->class == ATTEMPT_OK && attempt->duration_ms < timeout_ms / 4 &&
             2 * bytes > most)
        most = 2 * bytes;
    most = most < LINK_BYTES_MIN ? LINK_BYTES_MIN : most;
    controller->request_bytes = most < BOUND_LINK_REQUEST_BYTES ? most : BOUND_LINK_REQUEST_BYTES;
}

/* ---- What a result says ---- */

/* One result, with all that is known about it. */
struct sample {
    const struct publisher_options *options;
    const struct controller_message *message;
    const struct target_result *result;
    struct pace_request request;
    uint32_t hold_ms; /* Retry-After. */
    uint64_t now_ms;
};

bool controller_is_rejection(const struct target_result *result)
{
    return result->fault == FAULT_OF_MESSAGE ||
           (result->fault == FAULT_UNKNOWN && attempt_means(result->attempt, MEANS_REJECTED));
}

/* Returns whether the target has taken other messages since it last refused this one. */
static bool is_refused_alone(const struct controller *controller, const struct sample *sample)
{
    return sample->message->tried_ms != 0 && controller->success_ms > sample->message->tried_ms;
}

static bool has_lately_succeeded(const struct controller *controller, const struct sample *sample)
{
    uint64_t patience_ms = (uint64_t)sample->options->retry_seconds * PATIENCE_MS_PER_RETRY_SECOND;
    if (patience_ms > PATIENCE_MS_MAX)
        patience_ms = PATIENCE_MS_MAX;
    return controller->success_ms != 0 && sample->now_ms < controller->success_ms + patience_ms;
}

static bool says_slower(const struct controller *controller, const struct sample *sample)
{
    const struct controller_message *message = sample->message;
    const struct attempt *attempt = sample->result->attempt;
    bool is_suspect = message->failed_before || is_refused_alone(controller, sample);
    if (attempt->status == 429)
        return !is_suspect || message->holds < HOLDS_OF_429;
    if (breaker_is_open(&controller->breaker))
        return false;
    /* Refusals are quick: the successes that they are between may still be in flight. */
    if (attempt->status == 503)
        return (!is_suspect || message->holds < HOLDS_OF_503) &&
               (has_lately_succeeded(controller, sample) ||
                (message->others > 0 && !message->failed_before));
    return attempt->class == ATTEMPT_TIMEOUT && !message->failed_before &&
           controller->success_ms > message->sent_ms;
}

/* ---- Reactions ---- */

/* The target is there, whatever it has answered. */
static void note_life(struct controller *controller, const struct sample *sample)
{
    struct breaker_options limits = breaker_options_of(sample->options);
    breaker_succeeded(&controller->breaker, &limits, sample->now_ms);
}

static void succeed(struct controller *controller, const struct sample *sample)
{
    struct pace *pace = &controller->pace;
    uint32_t timeout_ms = sample->options->timeout_seconds * 1000u;
    note_life(controller, sample);
    controller->success_ms = sample->now_ms;
    if (sample->result->follows && sample->message->ordered)
        return; /* The pace has counted one request. */
    /* Uploads that share a thin line starve each other, and send much twice. */
    if (sample->result->sending_ms > timeout_ms / 4 && sample->message->others > 0) {
        pace_overloaded(pace, &sample->request, sample->now_ms);
    } else if (pace_is_free(pace)) {
        controller->credit += controller->credit < CREDIT_MAX;
    } else {
        struct pace_limits limits = pace_limits_of(sample->options);
        pace_succeeded(pace, &limits, &sample->request, sample->now_ms);
    }
    if (pace->hold_ms == 0 && pace_has_collapsed(pace)) {
        pace_restart(pace, 0);
        controller->credit = CREDIT_FIRST;
    }
}

/* Returns whether a refusal is no reason to slow down. */
static bool overlooks(struct controller *controller, const struct sample *sample)
{
    uint32_t cost = sample->result->attempt->status == 429 ? CREDIT_OF_429 : 1;
    if (sample->hold_ms != 0)
        return false;
    if (is_refused_alone(controller, sample))
        return true;
    if (controller->credit < cost || !has_lately_succeeded(controller, sample))
        return false;
    controller->credit -= cost;
    return true;
}

static void slow_down(struct controller *controller, const struct sample *sample)
{
    const struct attempt *attempt = sample->result->attempt;
    struct pace_limits limits = pace_limits_of(sample->options);
    if (attempt->status == 429)
        note_life(controller, sample);
    if (attempt->class == ATTEMPT_TIMEOUT) {
        pace_overloaded(&controller->pace, &sample->request, sample->now_ms);
    } else if (!overlooks(controller, sample)) {
        controller->credit = 0;
        pace_refused(&controller->pace, &limits, &sample->request, sample->hold_ms, sample->now_ms);
    }
}

/* Judges a failure that may be the target's or the message's. */
static enum verdict fail(struct controller *controller, const struct sample *sample,
                         uint64_t random)
{
    struct breaker *breaker = &controller->breaker;
    const struct controller_message *message = sample->message;
    const struct attempt *attempt = sample->result->attempt;
    struct breaker_options limits = breaker_options_of(sample->options);
    /* Pub/Sub says so if a message is to blame. And there a few requests fail a whole backlog, of
     * which no message would be left to open the circuit. */
    bool points_at_target = sample->options->type == PUBLISHER_PUBSUB ||
                            (message->ordered && attempt_means(attempt, MEANS_DOWN));
    bool is_certain = attempt_had_no_connection(attempt) ||
                      sample->result->fault == FAULT_OF_TARGET ||
                      (sample->hold_ms != 0 && !controller->last_succeeded) ||
                      (points_at_target && breaker->circuit.failures > 0);
    if (is_certain || points_at_target || !message->failed_before || breaker_is_open(breaker))
        breaker_failed(breaker, &limits, attempt, message->probe, random, sample->now_ms);
    if (attempt->class == ATTEMPT_TIMEOUT && !message->failed_before &&
        has_lately_succeeded(controller, sample))
        pace_overloaded(&controller->pace, &sample->request, sample->now_ms);
    if (breaker_is_open(breaker) && attempt->class != ATTEMPT_TIMEOUT)
        pace_restart(&controller->pace, 0);
    else if (controller->pace.wait_ms != 0 && !has_lately_succeeded(controller, sample))
        pace_restart(&controller->pace, 1); /* Waiting has not helped. */
    return is_certain || breaker_is_open(breaker) ? VERDICT_GONE : VERDICT_MESSAGE;
}

static enum verdict judge(struct controller *controller, const struct sample *sample,
                          uint64_t random)
{
    const struct target_result *result = sample->result;
    if (result->attempt->class == ATTEMPT_OK) {
        succeed(controller, sample);
        return VERDICT_DELIVERED;
    }
    if (controller_is_rejection(result)) {
        if (result->attempt->status != 0)
            note_life(controller, sample);
        return VERDICT_MESSAGE;
    }
    if (result->fault == FAULT_UNKNOWN && says_slower(controller, sample)) {
        slow_down(controller, sample);
        return VERDICT_SLOWER;
    }
    if (result->fault == FAULT_UNKNOWN && result->attempt->status == 429)
        return VERDICT_MESSAGE;
    return fail(controller, sample, random);
}

enum verdict controller_judge(struct controller *controller,
                              const struct publisher_options *options,
                              const struct controller_message *message,
                              const struct target_result *result, uint64_t random, uint64_t now_ms)
{
    if (result->follows && controller->verdict != VERDICT_DELIVERED)
        return controller->verdict;
    const struct sample sample = {
        .options = options,
        .message = message,
        .result = result,
        .request = {.sent_ms = message->sent_ms,
                    .round = message->round,
                    .others = message->others,
                    .is_slow = result->attempt->duration_ms > options->timeout_seconds * 500u},
        .hold_ms = result->hold_until_ms > now_ms ? (uint32_t)(result->hold_until_ms - now_ms) : 0,
        .now_ms = now_ms};
    if (controller->success_ms > now_ms) /* The clock was set back. */
        controller->success_ms = now_ms;
    controller->suspects = attempt_means(result->attempt, MEANS_REFUSED) &&
                           (message->holds > 0 || is_refused_alone(controller, &sample));
    controller->verdict = judge(controller, &sample, random);
    controller->last_succeeded = controller->verdict == VERDICT_DELIVERED;
    return controller->verdict;
}

/* ---- Life ---- */

void controller_init(struct controller *controller, const struct circuit *circuit,
                     uint64_t success_ms)
{
    *controller = (struct controller){.success_ms = success_ms, .credit = CREDIT_FIRST};
    breaker_init(&controller->breaker, circuit);
}

void controller_release(struct controller *controller)
{
    breaker_release(&controller->breaker);
}

void controller_reset(struct controller *controller, uint64_t now_ms)
{
    breaker_close(&controller->breaker, now_ms);
    pace_restart(&controller->pace, 0);
    controller->success_ms = 0;
    controller->request_bytes = 0;
    controller->credit = CREDIT_FIRST;
}
