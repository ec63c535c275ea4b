#include "model_internal.h"

struct model_delivery model_delivery(const struct model *model, uint32_t publisher_id,
                                     uint64_t position)
{
    static const enum model_state states[NAIVE_STATUSES] = {
        [NAIVE_UNSEEN] = MODEL_UNSEEN,       [NAIVE_OPEN] = MODEL_OPEN,
        [NAIVE_WAITING] = MODEL_WAITING,     [NAIVE_DEAD] = MODEL_DEAD,
        [NAIVE_AMBIGUOUS] = MODEL_AMBIGUOUS, [NAIVE_DELIVERED] = MODEL_DELIVERED,
        [NAIVE_FILTERED] = MODEL_FILTERED,   [NAIVE_PARKED] = MODEL_PARKED,
        [NAIVE_DISCARDED] = MODEL_DISCARDED, [NAIVE_ABSENT] = MODEL_FILTERED,
    };
    const struct naive_publisher *publisher = &model->naive->publishers[publisher_id];
    struct model_delivery told = {.state = MODEL_UNSEEN};
    if (!publisher->exists || publisher->cells == NULL)
        return told;
    const struct naive_cell *cell = &publisher->cells[position];
    told.state = states[cell->status];
    told.ordered = cell->ordered;
    told.cancelled = model->naive->messages[model->naive->at[position]].cancelled;
    told.doubt = naive_doubt(cell);
    told.used = budget_used(cell->attempts, cell->budget_from);
    told.holds = cell->holds;
    told.replay_id = cell->replay_id;
    told.revertible = cell->former.status != NAIVE_UNSEEN &&
                      (cell->status == NAIVE_WAITING || cell->status == NAIVE_OPEN);
    if (cell->former.status == NAIVE_DEAD)
        told.revived_ms = model->naive->replays[cell->replay_id].started_ms;
    told.due_ms = cell->due_ms;
    told.since_ms = cell->since_ms;
    told.reverted_ms = cell->reverted_ms;
    told.is_stopped = cell->stopped_ms != 0;
    told.marked_ms = cell->marked_ms;
    return told;
}

struct model_shown model_shown(const struct model *model, uint32_t publisher_id, uint64_t id)
{
    static const enum delivery_state states[NAIVE_STATUSES] = {
        [NAIVE_UNSEEN] = DELIVERY_PENDING,      [NAIVE_OPEN] = DELIVERY_PENDING,
        [NAIVE_WAITING] = DELIVERY_RETRYING,    [NAIVE_DEAD] = DELIVERY_DEAD,
        [NAIVE_AMBIGUOUS] = DELIVERY_AMBIGUOUS, [NAIVE_DELIVERED] = DELIVERY_DELIVERED,
        [NAIVE_FILTERED] = DELIVERY_FILTERED,   [NAIVE_PARKED] = DELIVERY_PENDING,
        [NAIVE_DISCARDED] = DELIVERY_DISCARDED,
    };
    const struct naive_publisher *publisher = &model->naive->publishers[publisher_id];
    const struct naive_message *message = &model->naive->messages[id];
    if (!publisher->exists || message->topic_id != publisher->topic_id || message->gone)
        return (struct model_shown){};
    if (message->position == 0)
        return (struct model_shown){.exists = true, .state = DELIVERY_SCHEDULED};
    const struct naive_cell *cell = &publisher->cells[message->position];
    struct model_shown shown = {.exists =
                                    naive_wants(model->naive, publisher_id, message->position),
                                .is_open = cell->status == NAIVE_OPEN,
                                .is_cancelled = message->cancelled,
                                .state = states[cell->status]};
    if (shown.is_open && cell->attempts > 1)
        shown.state = DELIVERY_RETRYING;
    if (naive_is_unsent(cell))
        shown.state = DELIVERY_PENDING;
    if (cell->stopped_ms != 0)
        shown.state = DELIVERY_DISCARDED;
    return shown;
}

uint64_t model_id_at(const struct model *model, uint64_t position)
{
    return model->naive->at[position];
}

uint64_t model_position(const struct model *model, uint64_t id)
{
    return model->naive->messages[id].position;
}

bool model_is_gone(const struct model *model, uint64_t id)
{
    return model->naive->messages[id].gone;
}

uint64_t model_expired(const struct model *model, uint64_t longer_ms)
{
    const struct naive *naive = model->naive;
    for (uint64_t id = 1; id <= naive->sequence; id++) {
        const struct naive_message *message = &naive->messages[id];
        uint64_t kept_ms = naive->topics[message->topic_id].retention_seconds * 1000;
        if (!message->gone && kept_ms != 0 &&
            naive_has_expired(naive, id, naive->clock_ms - kept_ms - longer_ms))
            return id;
    }
    return 0;
}

uint64_t model_due_ms(const struct model *model, uint64_t position)
{
    const struct naive *naive = model->naive;
    const struct naive_message *message = &naive->messages[naive->at[position]];
    return message->schedule_ms > message->received_ms ? message->schedule_ms
                                                       : message->received_ms;
}

uint64_t model_scheduled(const struct model *model, uint64_t due_by_ms)
{
    const struct naive *naive = model->naive;
    for (uint64_t id = 1; id <= naive->sequence; id++)
        if (naive->messages[id].topic_id != 0 && naive->messages[id].position == 0 &&
            !naive->messages[id].gone && naive->messages[id].schedule_ms <= due_by_ms)
            return id;
    return 0;
}

uint32_t model_running_replay(const struct model *model)
{
    const struct naive *naive = model->naive;
    for (uint32_t id = 1; id <= naive->replay_count; id++)
        if (naive->replays[id].state == REPLAY_RUNNING || naive->replays[id].reverting)
            return id;
    return 0;
}

bool model_equals(struct model *model, struct view *view, bool deep, uint64_t *random, char *text,
                  size_t size)
{
    bool equal = naive_equals(model->naive, view, &model->arena, deep, random, text, size);
    arena_close(&model->arena);
    return equal;
}

bool model_nothing_left(const struct model *model, struct view *view, char *text, size_t size)
{
    return naive_nothing_left(model->naive, view, text, size);
}

bool model_counts(const struct model *model, const struct store *store, char *text, size_t size)
{
    return naive_counters_equal(model->naive, store, text, size);
}

bool model_replay_runs(const struct model *model, uint32_t replay_id)
{
    return model->naive->replays[replay_id].state == REPLAY_RUNNING &&
           replay_id <= model->naive->replay_count;
}

bool model_replay_is_ahead(const struct model *model, uint32_t replay_id, uint64_t position)
{
    uint64_t unexamined = model->naive->replays[replay_id].unexamined;
    return unexamined != 0 && position >= unexamined;
}

uint32_t model_replays(const struct model *model)
{
    return model->naive->replay_count;
}
