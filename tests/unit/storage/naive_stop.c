/* The naive model's stops: what a discard or a cancel does to open and scheduled messages. */
#include "naive.h"

/* ---- What a discard selects ---- */

static bool names(const struct replay *job, enum delivery_state state)
{
    return (job->request.states >> state & 1u) != 0 ||
           (job->request.states == 0 && state != DELIVERY_SCHEDULED);
}

bool naive_discard_wants(const struct replay *job, uint64_t position, enum delivery_state state)
{
    return names(job, state) || (job->schedule.takes && position >= job->schedule.due_from);
}

static bool is_running_discard(const struct replay *job)
{
    return job->request.action == REPLAY_DISCARD && job->state == REPLAY_RUNNING;
}

static bool selects(const struct naive *naive, const struct replay *job, uint64_t position)
{
    uint64_t id = naive->at[position];
    const struct naive_message *message = &naive->messages[id];
    const struct replay_request *request = &job->request;
    bool is_open_ended = job->schedule.takes && job->schedule.cursor != 0;
    if (position < job->cursor || (position > job->upto && !is_open_ended))
        return false;
    if (names(job, DELIVERY_SCHEDULED) &&
        (id >= job->schedule.due_from || (request->to.id != 0 && id > request->to.id)))
        return false;
    struct filter *filter = filter_of_stored(job->filter);
    bool matches = filter_match(filter, message->attributes, message->payload);
    filter_unref(filter);
    return matches && (request->key.length == 0 || key_hash(request->key) == message->key) &&
           (request->text.length == 0 || memmem(message->payload.data, message->payload.length,
                                                request->text.data, request->text.length) != NULL);
}

/* ---- Marks ---- */

/* A delivery that was open before the discard may still arrive. */
static void mark(struct naive *naive, struct replay *job, uint64_t position, bool was_open)
{
    struct naive_cell *cell = naive_cell_in(naive, job->publisher_id, position, NAIVE_OPEN);
    if (cell == NULL || cell->stopped_ms != 0 || cell->outranks >= job->id ||
        !selects(naive, job, position))
        return;
    cell->stopped_ms = cell->marked_ms = naive->clock_ms;
    cell->outranks = job->id;
    cell->stopped_by = was_open ? job->id : 0;
    job->matched++;
    job->done++;
    ++*(was_open ? &job->ambiguous : &job->discarded);
}

static void count_end(struct naive *naive, struct naive_cell *cell)
{
    struct replay *job = &naive->replays[cell->stopped_by];
    if (cell->stopped_by == 0)
        return;
    job->ambiguous--;
    ++*(cell->status == NAIVE_DELIVERED ? &job->delivered : &job->discarded);
    cell->stopped_by = 0;
}

void naive_stop_one(struct naive *naive, struct naive_cell *cell)
{
    count_end(naive, cell);
    cell->outranks = naive->replay_count;
    if (cell->stopped_ms == 0)
        cell->stopped_ms = cell->marked_ms = naive->clock_ms;
}

void naive_stop_undo(struct naive *naive, struct naive_cell *cell, uint32_t outranks)
{
    count_end(naive, cell);
    cell->stopped_ms = 0;
    cell->marked_ms = naive->clock_ms;
    cell->outranks = outranks;
}

void naive_stop_unknown(struct naive *naive, struct naive_cell *cell)
{
    if (cell->stopped_by == 0)
        return;
    cell->stopped_ms = cell->stopped_by = 0;
    cell->marked_ms = naive->clock_ms;
    cell->outranks--;
}

bool naive_stop_end(struct naive *naive, struct naive_cell *cell)
{
    bool discards = cell->stopped_ms != 0 && cell->status != NAIVE_DELIVERED;
    count_end(naive, cell);
    if (cell->stopped_ms != 0)
        cell->marked_ms = naive->clock_ms;
    cell->stopped_ms = 0;
    cell->cancelled_id = 0;
    return discards;
}

void naive_discard_begins(struct naive *naive, struct replay *job)
{
    const struct naive_publisher *publisher = &naive->publishers[job->publisher_id];
    uint32_t publishers = 0;
    if (!naive->has_level_15 || job->request.action != REPLAY_DISCARD)
        return;
    for (uint32_t id = 1; id <= naive->publisher_count; id++)
        publishers +=
            naive->publishers[id].exists && naive->publishers[id].topic_id == publisher->topic_id;
    if (names(job, DELIVERY_SCHEDULED)) {
        job->schedule = (struct replay_schedule){
            .cursor = 1, .due_from = naive->sequence + 1, .takes = publishers == 1};
        job->upto = naive_last_position(naive, publisher->topic_id);
    }
    for (uint64_t p = 1; p <= naive->sequence; p++) {
        const struct naive_cell *cell = &publisher->cells[p];
        if ((cell->attempts == 1 && names(job, DELIVERY_PENDING)) ||
            (!naive_is_first_attempt(cell) && names(job, DELIVERY_RETRYING)))
            mark(naive, job, p, true);
    }
}

void naive_replay_stops(struct naive *naive, const struct replay *job)
{
    for (uint64_t p = 1; naive->has_level_15 && p <= naive->sequence; p++) {
        struct naive_cell *cell = naive_cell_in(naive, job->publisher_id, p, NAIVE_OPEN);
        if (cell != NULL && cell->former.status != NAIVE_UNSEEN && cell->counts_for == job->id)
            cell->cancelled_id = job->id;
    }
}

void naive_opened(struct naive *naive, uint32_t publisher_id, const uint64_t *positions,
                  uint32_t count, enum delivery_state state)
{
    if (!naive->has_level_15 || naive->twist == TWIST_OPENED_UNCHECKED)
        return;
    for (uint32_t id = 1; id <= naive->replay_count; id++) {
        struct replay *job = &naive->replays[id];
        if (job->publisher_id != publisher_id || !is_running_discard(job))
            continue;
        for (uint32_t i = 0; i < count; i++) {
            const struct naive_cell *cell = &naive->publishers[publisher_id].cells[positions[i]];
            bool is_untried = naive_is_first_attempt(cell) && !cell->doubt;
            if (naive_discard_wants(job, positions[i], is_untried ? DELIVERY_PENDING : state))
                mark(naive, job, positions[i], false);
        }
    }
}

/* ---- Scheduled messages ---- */

bool naive_is_next_schedule_step(const struct naive *naive, const struct command_records *records)
{
    if (records->step.replay_id > naive->replay_count)
        return false;
    const struct replay *job = &naive->replays[records->step.replay_id];
    return is_running_discard(job) && job->schedule.cursor != 0 &&
           job->schedule.cursor == records->step.from &&
           naive->publishers[job->publisher_id].topic_id == records->topic_id;
}

void naive_pass_schedule(struct naive *naive, const struct command_records *records,
                         uint32_t cancelled)
{
    struct replay *job = &naive->replays[records->step.replay_id];
    job->matched += cancelled;
    job->done += cancelled;
    job->discarded += cancelled;
    job->schedule.left += records->step.left;
    job->schedule.cursor = records->step.next;
    if (job->schedule.takes && job->schedule.cursor == 0 && naive->twist != TWIST_DUE_ONES_ESCAPE)
        job->upto = naive_last_position(naive, records->topic_id);
}
