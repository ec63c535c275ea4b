/* Keeps the next messages of a replayed key in memory.
 *
 * In the store, only a key's first waiting message is due (apply_turn.h), and each read waits for a
 * commit. So a read also returns those behind it. When one is delivered, the next becomes due here, and
 * is opened in the log entry of that outcome. After any other outcome, the store decides again. */
#include "pipeline_internal.h"

enum { TURNS_MAX = 256 };

uint32_t turns_wanted(struct pipeline *pipeline)
{
    struct prefetch_queue *turns = &pipeline->retries.turns;
    /* What is left then has lost its predecessor. */
    if (pipeline->order.open == 0)
        prefetch_queue_empty(turns);
    bool is_wanted = pipeline->options.ordering != ORDERING_NONE && sequence_max(pipeline) == 1 &&
                     !pipeline_in_outage(pipeline) && !memory_is_short(pipeline) &&
                     turns->bytes < BOUND_AHEAD_BYTES;
    return is_wanted ? TURNS_MAX - turns->count : 0;
}

void turns_take(struct pipeline *pipeline, const struct prefetched *message)
{
    struct prefetch_queue *turns = &pipeline->retries.turns;
    const struct prefetch_queue *due = &pipeline->retries.due;
    bool has_predecessor =
        turns->count > 0 && prefetch_queue_at(turns, turns->count - 1)->position == message->after;
    for (uint32_t i = 0; !has_predecessor && i < due->count; i++)
        has_predecessor = prefetch_queue_at(due, i)->position == message->after;
    if (has_predecessor && !pipeline_key_is_outdated(pipeline, message->key))
        prefetch_queue_push(turns, message);
}

void turns_pass(struct pipeline *pipeline, const struct slot *slot, enum delivery_state state)
{
    struct prefetch_queue *turns = &pipeline->retries.turns;
    for (uint32_t i = 0; i < turns->count;) {
        const struct prefetched *next = prefetch_queue_at(turns, i);
        if (state == DELIVERY_DELIVERED && next->after == slot->position) {
            pipeline_outdate_key(pipeline, next->key);
            prefetch_queue_push(&pipeline->retries.due, next);
            prefetch_queue_remove(turns, i);
            return;
        }
        if (state != DELIVERY_DELIVERED && next->key == slot->key)
            prefetch_queue_remove(turns, i);
        else
            i++;
    }
}

bool turns_is_passed(const struct pipeline *pipeline, const struct slot *slot)
{
    const struct order_key *entry = order_find(&pipeline->order, slot->key);
    if (slot->replay_id == 0 || sequence_max(pipeline) > 1 || slot->withdrawn ||
        slot->outcome.state != DELIVERY_DELIVERED)
        return false;
    return pipeline->options.ordering == ORDERING_STRICT ? pipeline->order.open > 0
                                                         : entry != NULL && entry->open > 0;
}
