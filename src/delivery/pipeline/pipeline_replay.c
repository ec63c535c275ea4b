/* How new messages pass a replay, which can last for hours.
 *
 * A replay's messages wait in the store as retries, which are read in the order of their due times.
 * They take turns with new messages, also as probes. But a new message that was granted and withdrawn,
 * as at a pause or a Retry-After, has become a retry too, and is due after the whole replay. So while a
 * replay runs, a separate read looks for such messages. A new leader looks once through all retries. */
#include "pipeline_internal.h"

#include <sys/param.h>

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
    if (!retries->unsent.behind_replay || retries->unsent.is_searched ||
        retries->unsent.from_ms == UINT64_MAX)
        return false;
    retries->unsent.is_searched = retries->unsent.is_read = true;
    range->from_ms = retries->unsent.from_ms;
    range->unsent = true;
    return true;
}

void replay_take_due(struct pipeline *pipeline, bool is_valid, const struct prefetched *messages,
                     uint32_t count)
{
    struct retries *retries = &pipeline->retries;
    retries->unsent.behind_replay = false;
    for (uint32_t i = 0; is_valid && i < count; i++)
        retries->unsent.behind_replay |= replay_takes_turns(pipeline, &messages[i]);
    if (!retries->unsent.is_read)
        return;
    retries->unsent.is_read = false;
    /* Only an empty result ends the search, because messages that were found may be dropped
     * from memory before they are sent. */
    if (!is_valid || count > 0)
        retries->unsent.is_searched = false;
    else if (retries->unsent.is_searched && !some_may_be_hidden(pipeline))
        retries->unsent.from_ms = UINT64_MAX;
}
