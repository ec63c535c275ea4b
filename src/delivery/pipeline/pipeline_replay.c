/* How new messages pass a replay, which can last for hours.
 *
 * A replay's messages wait in the store as retries, which are read in the order of their due times.
 * They take turns with new messages, also as probes. But a new message that was granted and withdrawn,
 * as at a pause or a Retry-After, has become a retry too, and is due after the whole replay. So while a
 * replay runs, a separate read looks for such messages. A new leader looks once through all retries. */
#include "pipeline_internal.h"

#include "base/bounds.h"

#include <sys/param.h>

/* Each read of retries waits for a commit of the store, so a replay reads enough for this long.
 * What all replays hold in memory is then limited by what the node can send. */
enum { AHEAD_MS = 100 };

bool replay_takes_turns(const struct pipeline *pipeline, const struct prefetched *retry)
{
    return retry->replay_id != 0 && !pipeline_is_link(pipeline);
}

/* Returns whether a read may have missed retries. The store hides the rest of a sequence
 * while a part of it is open. */
static bool some_may_be_hidden(const struct pipeline *pipeline)
{
    return sequence_may_wait(pipeline) && pipeline->order.waits > 0;
}

void replay_note_settled(struct pipeline *pipeline, const struct slot *slot)
{
    struct retries *retries = &pipeline->retries;
    if (slot->replay_id != 0 || slot->past.tried_ms != 0)
        return;
    if (slot->withdrawn)
        retries->unsent.from_ms = MIN(retries->unsent.from_ms, slot->outcome.next_attempt_ms);
    if (slot->withdrawn || sequence_has_waiting(pipeline, slot))
        retries->unsent.is_searched = false;
}

bool replay_reads_unsent(struct pipeline *pipeline, struct due_range *range)
{
    struct retries *retries = &pipeline->retries;
    if (retries->replayed.count == 0 || retries->unsent.had_turn || retries->unsent.is_searched ||
        retries->unsent.from_ms == UINT64_MAX)
        return false;
    retries->unsent.is_searched = retries->unsent.is_read = true;
    range->from_ms = retries->unsent.from_ms;
    range->unsent = true;
    return true;
}

uint32_t replay_ahead(const struct pipeline *pipeline, uint64_t now_ms)
{
    const struct retries *retries = &pipeline->retries;
    if (retries->replayed.were_dropped || retries->unsent.had_turn)
        return 0;
    uint64_t lasted_ms = now_ms - MIN(now_ms, retries->replayed.taken_ms);
    /* At most twice as many, because free slots take the first window at once. */
    uint64_t count = (uint64_t)retries->replayed.count * AHEAD_MS / MAX(lasted_ms, AHEAD_MS / 2);
    return (uint32_t)MIN(count, BOUND_FEED_MESSAGES);
}

void replay_take_due(struct pipeline *pipeline, bool is_valid, const struct prefetched *messages,
                     uint32_t count, uint64_t now_ms)
{
    struct retries *retries = &pipeline->retries;
    retries->unsent.had_turn = retries->unsent.is_read;
    if (!retries->unsent.is_read) {
        retries->replayed.count = 0;
        retries->replayed.taken_ms = now_ms;
        retries->replayed.were_dropped = false;
        for (uint32_t i = 0; is_valid && i < count; i++)
            retries->replayed.count += replay_takes_turns(pipeline, &messages[i]);
        return;
    }
    retries->unsent.is_read = false;
    /* Only an empty result ends the search, because messages that were found may be dropped
     * from memory before they are sent. */
    if (!is_valid || count > 0)
        retries->unsent.is_searched = false;
    else if (retries->unsent.is_searched && !some_may_be_hidden(pipeline))
        retries->unsent.from_ms = UINT64_MAX;
}
