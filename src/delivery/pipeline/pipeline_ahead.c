/* Keeps a quick target from waiting for the log.
 *
 * A message is sent only once its grant is committed, so a window alone allows one window of messages
 * for each commit. A publisher without an order therefore *opens ahead* what its target takes during
 * two commits. The target gets no more requests at once, but a crash may repeat all that are open.
 *
 * A busy loop would still allow only one window for each of its turns. So some further requests are
 * *queued*: they are dispatched, and wait in the sender thread (src/targets/sender_queue.h).
 *
 * Messages that are open and cannot be sent soon go back to the store, where they are pending. */
#include "pipeline_internal.h"

#include "base/bounds.h"
#include "storage/model/feature_level.h"
#include "storage/model/options.h"

#include <sys/param.h>

enum {
    LATENCY_MS = 100, /* A slower target would gain little. */
    QUEUED_MAX = 192,
    FAILED_MS = 1000, /* Nothing is queued for so long after a failure. */
    READY_MS = 2000,  /* A message that has waited so long in its slot goes back. */
};

bool ahead_is_allowed(const struct pipeline *pipeline)
{
    const struct publisher_options *options = &pipeline->options;
    return options->max_in_flight > NARROW_IN_FLIGHT && options->guarantee == AT_LEAST_ONCE &&
           options->ordering == ORDERING_NONE && !pipeline->urls.is_chosen &&
           !controller_sends_batches(options) && !target_is_pulled(options->target) &&
           /* Below that level, a discard skips what is open, and a withdrawal shows as a retry. */
           restrictions_have_level(pipeline->restrictions, FEATURE_LEVEL_UNSENT);
}

static bool is_useful(const struct pipeline *pipeline)
{
    const struct controller *controller = &pipeline->controller;
    return ahead_is_allowed(pipeline) && controller->breaker.circuit.state == CIRCUIT_CLOSED &&
           controller->window.latency_ms < LATENCY_MS &&
           !controller_throttles(controller, &pipeline->options) &&
           pipeline->requests_max == UINT32_MAX && !pipeline->restrictions->full &&
           !pipeline->restrictions->lacks_lease;
}

/* The successes that are settling are what the target takes during one commit. It needs as many while
 * the next grant is committed, and that grant must bring as many again. Failures do not count, because
 * a rate limit would then get far more requests. */
uint32_t ahead_wanted(const struct pipeline *pipeline)
{
    const struct slots *slots = &pipeline->slots;
    return slots->successes > 0 && is_useful(pipeline)
               ? MIN(slots->by_state[SLOT_SENDING] + 2 * slots->successes, BOUND_OPEN_POSITIONS)
               : 0;
}

void pipeline_allow_queue(struct pipeline *pipeline, bool may_queue)
{
    pipeline->ahead.may_queue = may_queue;
}

/* The controller must judge each request of a target that fails now and then, or whose window is still
 * changing, before the next one begins. */
uint32_t ahead_queued_max(const struct pipeline *pipeline, uint32_t window, uint64_t now_ms)
{
    bool succeeds = now_ms - pipeline->controller.success_ms < LATENCY_MS &&
                    now_ms - pipeline->ahead.failed_ms > FAILED_MS;
    return pipeline->ahead.may_queue && succeeds && window == pipeline_window(pipeline) &&
                   pipeline->bucket.rate == 0 && is_useful(pipeline)
               ? QUEUED_MAX
               : 0;
}

uint32_t ahead_in_flight(const struct pipeline *pipeline)
{
    uint32_t sending = pipeline->slots.by_state[SLOT_SENDING];
    return pipeline->ahead.window != 0 ? MIN(sending, pipeline->ahead.window) : sending;
}

uint64_t ahead_step(struct pipeline *pipeline, uint64_t now_ms)
{
    struct slots *slots = &pipeline->slots;
    struct slot *slot = slots_next_ready(slots, NULL);
    bool is_ahead = slots->window > pipeline_window(pipeline);
    pipeline->ahead.is_open = is_ahead && (pipeline->ahead.is_open || ahead_is_allowed(pipeline));
    if (!pipeline->ahead.is_open || slot == NULL)
        return 0;
    if (ahead_is_allowed(pipeline) && now_ms - slot->ready_ms < READY_MS)
        return slot->ready_ms + READY_MS;
    for (; slot != NULL; slot = slots_next_ready(slots, slot))
        slot->behind |= !slot->repeated;
    pipeline->has_taken_back = true;
    return 0;
}
