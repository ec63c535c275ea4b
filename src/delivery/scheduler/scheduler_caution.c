/* How many requests a publisher may begin with, while its target may be down.
 *
 * A request that fails costs a new connection and a record in the store. When thousands of
 * targets go down at once, their whole windows would keep the node busy for many seconds.
 * So a publisher without a recent answer begins with a request or two, and the publishers
 * whose targets gave no answer take turns at a fixed rate. Publishers whose probes get an
 * error status also take turns, in a separate group. */
#include "scheduler_internal.h"

enum {
    /* A refused connection fails within this time. Afterwards the rest of the window is
     * sent, so that a slow response holds up no other message. */
    REFUSAL_MS = 250,
    /* While the scheduler is behind, only a response within this time shows that the target
     * is up. */
    RECENT_MS = 1000,
    /* The gap between the turns of publishers whose requests got no response. */
    FAILURE_MS = 2,
    /* The allowance for a burst. Turns are delayed only after gaps of this total were used. */
    FAILURES_BURST_MS = 1000,
};

void scheduler_note_request(struct delivery_publisher *publisher, uint64_t now_ms)
{
    if (publisher->sends == 0)
        publisher->asked_ms = now_ms;
}

void scheduler_note_result(struct scheduler *scheduler, struct delivery_publisher *publisher,
                           bool answered, bool failed, uint64_t now_ms)
{
    publisher->asked_ms = now_ms;
    publisher->turn_ms = 0;
    if (answered)
        publisher->answered_ms = now_ms;
    bool probed = answered && failed && pipeline_in_outage(publisher->pipeline);
    uint64_t *used_ms = probed ? &scheduler->probes_ms : &scheduler->failures_ms;
    if (answered && !probed)
        return;
    if (*used_ms + FAILURES_BURST_MS < now_ms)
        *used_ms = now_ms - FAILURES_BURST_MS;
    publisher->turn_ms = *used_ms += FAILURE_MS;
}

uint32_t scheduler_requests_max(const struct scheduler *scheduler,
                                const struct delivery_publisher *publisher, uint64_t now_ms)
{
    if (now_ms < publisher->turn_ms)
        return 0;
    bool is_trusted = publisher->responsive &&
                      (!scheduler->behind || now_ms < publisher->answered_ms + RECENT_MS);
    bool is_slow = publisher->sends > 0 && now_ms >= publisher->asked_ms + REFUSAL_MS;
    if (is_trusted || is_slow)
        return UINT32_MAX;
    bool has_failed = publisher->turn_ms != 0;
    return scheduler->behind || has_failed ? 1 : SCHEDULER_FIRST_REQUESTS;
}

uint64_t scheduler_caution_ends_ms(const struct delivery_publisher *publisher,
                                   uint32_t requests_max)
{
    if (requests_max == 0)
        return publisher->turn_ms;
    return requests_max != UINT32_MAX && publisher->sends > 0 ? publisher->asked_ms + REFUSAL_MS
                                                              : 0;
}
