#include "oracle_stop.h"

#include "base/memory.h"
#include "storage/model/feature_level.h"
#include "world.h"

static_assert(REPLAYS_MAX < 64, "a set of discards fits into 64 bits");

/* One message at one publisher. The indexes name the entry that has stopped it; 0: none has. */
struct stop {
    struct model_shown shown; /* Before the command that is being recorded. */
    uint64_t erased_index;
    uint64_t cancelled_index; /* Its replay was cancelled. */
    uint64_t discarded_index; /* It was discarded alone. */
    uint32_t discarded_after; /* The newest replay at that time. */
    uint64_t discards;        /* The set of the discards of many messages that have stopped it. */
    uint32_t retried_after;   /* The newest replay when it was last retried. */
    bool is_left_ambiguous;   /* Its stopped request had an unknown outcome under AT_MOST_ONCE. */
};

/* A discard of many messages. */
struct sweep {
    uint64_t index; /* Of its start; 0: that came before FEATURE_LEVEL_STOP. */
    uint32_t publisher_id;
    uint32_t states;
    uint64_t from;
    uint64_t last; /* The last id or position that was given before its start. */
    bool is_running;
};

struct stops {
    bool is_enabled; /* The cluster has FEATURE_LEVEL_STOP. */
    uint32_t newest_replay;
    struct sweep sweeps[REPLAYS_MAX + 1];
    struct stop all[PUBLISHERS_MAX + 1][POSITIONS_MAX + 1]; /* By the message's id. */
};

struct stops *stops_new(void)
{
    return memory_new_zeroed(1, sizeof(struct stops));
}

/* One command, and the delivery on which its effect is being recorded. */
struct change {
    struct world *world;
    struct stops *stops;
    const struct command *command;
    const struct command_result *result;
    uint64_t index;
    /* The command's body, as far as its type has one of these. */
    struct command_decision decision;
    struct command_decision_step decision_step;
    struct command_replay_step step;
    struct command_records records;

    uint32_t publisher_id;
    uint64_t id;
    uint64_t position; /* 0: it is scheduled. */
    struct stop *stop;
    struct model_shown now;
};

static bool has(const uint64_t *list, uint32_t count, uint64_t value)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i] == value)
            return true;
    return false;
}

static bool is_waiting(enum delivery_state state)
{
    return state == DELIVERY_SCHEDULED || state == DELIVERY_PENDING || state == DELIVERY_RETRYING;
}

static bool is_finished(enum delivery_state state)
{
    return state == DELIVERY_DELIVERED || state == DELIVERY_FILTERED;
}

/* ---- What a command selects ---- */

static bool names_message(const struct change *change)
{
    const struct command_decision *decision = &change->decision;
    return decision->message_id == change->id &&
           (decision->publisher_id == 0 || decision->publisher_id == change->publisher_id);
}

static bool names_state(const struct change *change)
{
    return change->decision_step.publisher_id == change->publisher_id &&
           change->decision_step.state == change->stop->shown.state && !change->stop->shown.is_open;
}

static bool sweep_selects(const struct change *change, uint32_t id, enum delivery_state state)
{
    const struct ledger *ledger = change->world->ledger;
    const struct sweep *sweep = &change->stops->sweeps[id];
    const struct ledger_replay *asked = &ledger->replays[id];
    const struct message_spec *message = &ledger->tokens[ledger->token_of[change->id]].message_spec;
    bool was_scheduled = change->position == 0 || change->position > sweep->last;
    if (!sweep->is_running || sweep->publisher_id != change->publisher_id ||
        change->id > sweep->last || (asked->kinds >> message->kind & 1u) == 0 ||
        (asked->key != 0 && asked->key != message->key))
        return false;
    return was_scheduled ? asked->takes_scheduled
                         : change->position >= sweep->from && (sweep->states >> state & 1u) != 0;
}

/* ---- Stops, and what undoes them ---- */

static void stop_alone(const struct change *change)
{
    struct stop *stop = change->stop;
    if (is_finished(stop->shown.state) || (stop->shown.is_open && !change->stops->is_enabled))
        return;
    if (stop->discarded_index == 0)
        stop->discarded_index = change->index;
    stop->discarded_after = change->stops->newest_replay;
}

/* A retry without a publisher may spare the discarded deliveries, and one of a pending or open
 * delivery is refused. */
static void undo_by_retry(const struct change *change)
{
    struct stop *stop = change->stop;
    bool is_refused = stop->shown.state != DELIVERY_DISCARDED &&
                      (stop->shown.is_open || stop->shown.state == DELIVERY_PENDING ||
                       stop->shown.state == DELIVERY_SCHEDULED);
    if (is_refused || !is_waiting(change->now.state))
        return;
    stop->discarded_index = stop->discards = 0;
    if (!stop->shown.is_open)
        stop->cancelled_index = 0;
    /* A message that returns to the backlog is pending like any other, also for a running discard. */
    if (change->command->type == COMMAND_RETRY &&
        (change->now.is_open || change->now.state != DELIVERY_PENDING))
        stop->retried_after = change->stops->newest_replay;
}

/* A discard selects by the states that the replays and cancels before it leave. */
static void select_again(const struct change *change, uint32_t after_id)
{
    for (uint32_t id = after_id + 1; id <= change->stops->newest_replay; id++)
        if (change->now.state != DELIVERY_DISCARDED &&
            !sweep_selects(change, id, change->now.state))
            change->stop->discards &= ~(1ull << id);
}

static void undo_by_replay(const struct change *change, uint32_t id)
{
    const struct ledger_replay *replay = &change->world->ledger->replays[id];
    struct stop *stop = change->stop;
    if (replay->discards || replay->is_cancelled || replay->publisher_id != change->publisher_id ||
        !has(change->step.positions, change->step.count, change->position))
        return;
    stop->cancelled_index = 0;
    if (stop->shown.state != change->now.state)
        select_again(change, id);
    if ((replay->wanted >> MODEL_DISCARDED & 1u) == 0 && !stop->is_left_ambiguous)
        return;
    stop->discards &= UINT64_MAX << id;
    if (id > stop->discarded_after)
        stop->discarded_index = 0;
}

/* The cancel of a discard leaves what that has not discarded yet. */
static void stop_by_cancel(const struct change *change, uint32_t id)
{
    if (change->now.state != DELIVERY_DISCARDED)
        change->stop->discards &= ~(1ull << id);
    if (change->position == 0)
        return;
    struct model_delivery told =
        ledger_delivery(change->world->ledger, change->publisher_id, change->position);
    if (told.revertible && told.replay_id == id &&
        (change->stops->is_enabled || !change->now.is_open))
        change->stop->cancelled_index = change->index;
}

static void record(const struct change *change)
{
    struct stop *stop = change->stop;
    uint32_t id = (uint32_t)change->result->id;
    bool is_named = has(change->records.ids, change->records.count, change->id);
    switch (change->command->type) {
    case COMMAND_DISCARD:
        if (names_message(change))
            stop_alone(change);
        break;
    case COMMAND_DISCARD_STEP:
        if (names_state(change))
            stop_alone(change);
        break;
    case COMMAND_CANCEL:
        if (is_named && change->records.step.replay_id == 0 &&
            stop->shown.state == DELIVERY_SCHEDULED)
            stop_alone(change);
        break;
    case COMMAND_RETRY:
        if (names_message(change))
            undo_by_retry(change);
        break;
    case COMMAND_RETRY_STEP:
        if (names_state(change))
            undo_by_retry(change);
        break;
    case COMMAND_REPLAY_START:
        if (sweep_selects(change, id, stop->shown.state))
            stop->discards |= 1ull << id;
        break;
    case COMMAND_REPLAY_STEP:
        undo_by_replay(change, change->step.replay_id);
        break;
    case COMMAND_REPLAY_CANCEL:
        if (change->result->count > 0)
            stop_by_cancel(change, id);
        break;
    default:
        break;
    }
}

/* A stop has done its work once the message is delivered, or is as it was before its replay. */
static void end_stops(const struct change *change)
{
    struct stop *stop = change->stop;
    stop->is_left_ambiguous =
        change->now.state == DELIVERY_AMBIGUOUS && (stop->shown.is_open || stop->is_left_ambiguous);
    if (stop->cancelled_index != 0 && !change->now.is_open && !is_waiting(change->now.state)) {
        stop->cancelled_index = 0;
        select_again(change, 0);
    }
    if (is_finished(change->now.state))
        *stop = (struct stop){};
}

/* ---- Nothing else is discarded ---- */

static bool may_be_discarded(const struct change *change)
{
    const struct stop *stop = change->stop;
    enum delivery_state state = stop->shown.state;
    if (stop->discarded_index != 0 || stop->discards != 0)
        return true;
    /* The cancel of a replay brings a former state back. */
    if (change->position != 0 &&
        change->result->time_ms ==
            ledger_delivery(change->world->ledger, change->publisher_id, change->position)
                .reverted_ms)
        return true;
    /* A cancel also holds for the publishers that come later. */
    if (change->now.is_cancelled && state != DELIVERY_SCHEDULED)
        return true;
    /* An open delivery whose attempts have not counted is shown as pending, and waits as a retry. */
    bool may_be_retry = state == DELIVERY_PENDING && stop->shown.is_open;
    for (uint32_t id = stop->retried_after + 1; id <= change->stops->newest_replay; id++)
        if (sweep_selects(change, id, state) ||
            (may_be_retry && sweep_selects(change, id, DELIVERY_RETRYING)))
            return true;
    return false;
}

/* A publisher that came after the start of a discard loses the scheduled messages too. */
static bool is_taken_for_other(const struct change *change)
{
    uint32_t id = change->records.step.replay_id;
    return id != 0 && change->world->ledger->replays[id].takes_scheduled &&
           change->stops->sweeps[id].publisher_id != change->publisher_id;
}

static void check_discarded(const struct change *change)
{
    const struct model_shown *before = &change->stop->shown;
    if (change->stops->is_enabled && before->state != DELIVERY_DISCARDED &&
        change->now.state == DELIVERY_DISCARDED && !is_taken_for_other(change) &&
        !may_be_discarded(change))
        oracle_violate(change->world,
                       "publisher %u: message %lu is discarded, and no stop selects it (state %d)",
                       change->publisher_id, (unsigned long)change->id, before->state);
}

static void count(const struct change *change)
{
    struct sim_totals *totals = &change->world->result->totals;
    bool was_stopped =
        change->stop->shown.is_open && change->stop->shown.state == DELIVERY_DISCARDED;
    bool is_stopped = change->now.is_open && change->now.state == DELIVERY_DISCARDED;
    totals->stopped += is_stopped && !was_stopped;
    totals->arrived_stopped += was_stopped && change->command->type == COMMAND_OUTCOMES &&
                               change->now.state == DELIVERY_DELIVERED;
    if (was_stopped && change->now.is_open && !is_stopped) {
        totals->unstopped++;
        change->world->ledger->tracks[change->publisher_id][change->position].unstopped++;
    }
}

/* ---- Commands ---- */

static void begin_sweep(const struct change *change)
{
    struct command_replay_start start;
    uint32_t id = (uint32_t)change->result->id;
    if (id > REPLAYS_MAX || command_replay_start_decode(change->command->body, &start) != 0)
        return;
    change->stops->newest_replay = id;
    if (start.request.action != REPLAY_DISCARD)
        return;
    change->stops->sweeps[id] = (struct sweep){
        .index = change->stops->is_enabled ? change->index : 0,
        .publisher_id = start.publisher_id,
        .states = start.request.states != 0 ? start.request.states
                                            : 1u << DELIVERY_PENDING | 1u << DELIVERY_RETRYING |
                                                  1u << DELIVERY_AMBIGUOUS | 1u << DELIVERY_DEAD,
        .from = start.from,
        .last = change->world->ledger->position,
        .is_running = true};
}

static void decode(struct change *change, struct arena *arena)
{
    struct slice body = change->command->body;
    switch (change->command->type) {
    case COMMAND_LEVEL:
        change->stops->is_enabled |= change->result->id >= FEATURE_LEVEL_STOP;
        break;
    case COMMAND_RETRY:
    case COMMAND_DISCARD:
        (void)command_decision_decode(body, &change->decision);
        break;
    case COMMAND_RETRY_STEP:
    case COMMAND_DISCARD_STEP:
        (void)command_decision_step_decode(body, &change->decision_step);
        break;
    case COMMAND_CANCEL:
    case COMMAND_ERASE:
        (void)command_records_decode(body, arena, &change->records);
        break;
    case COMMAND_REPLAY_START:
        begin_sweep(change);
        break;
    case COMMAND_REPLAY_STEP:
        (void)command_replay_step_decode(body, arena, &change->step);
        break;
    default:
        break;
    }
}

static void record_delivery(struct change *change)
{
    const struct model *model = change->world->ledger->model;
    struct stop *stop = change->stop = &change->stops->all[change->publisher_id][change->id];
    change->position = model_position(model, change->id);
    change->now = model_shown(model, change->publisher_id, change->id);
    if (stop->shown.exists && change->command->type == COMMAND_ERASE &&
        change->records.kind == RECORDS_MESSAGES &&
        change->records.topic_id ==
            change->world->ledger->publishers[change->publisher_id].topic_id &&
        has(change->records.ids, change->records.count, change->id))
        stop->erased_index = change->index;
    if (stop->shown.exists && change->now.exists) {
        record(change);
        check_discarded(change);
        count(change);
        end_stops(change);
    }
    stop->shown = change->now;
}

void oracle_stop_applied(struct world *world, const struct command *command,
                         const struct command_result *result, uint64_t index)
{
    const struct ledger *ledger = world->ledger;
    struct stops *stops = ledger->stops;
    struct arena arena = {};
    struct change change = {
        .world = world, .stops = stops, .command = command, .result = result, .index = index};
    decode(&change, &arena);
    for (change.publisher_id = 1; change.publisher_id <= ledger->publisher_count;
         change.publisher_id++)
        for (change.id = 1; change.id <= ledger->position; change.id++)
            record_delivery(&change);
    for (uint32_t id = 1; id <= stops->newest_replay; id++)
        stops->sweeps[id].is_running &= model_replay_runs(ledger->model, id);
    arena_close(&arena);
}

/* ---- Requests ---- */

static void check_stop(struct node *node, const struct delivery_send *send, uint64_t index,
                       const char *what)
{
    if (index != 0 && index <= catalog_applied_index(node->catalog))
        oracle_violate(node->world, "publisher %u: position %lu is sent after %s in entry %lu",
                       send->publisher_id, (unsigned long)send->shared->position, what,
                       (unsigned long)index);
}

void oracle_stop_sends(struct node *node, const struct delivery_send *send)
{
    const struct stops *stops = node->world->ledger->stops;
    const struct stop *stop = &stops->all[send->publisher_id][send->shared->message.id];
    check_stop(node, send, stop->erased_index, "its erasure");
    check_stop(node, send, stop->discarded_index, "its discard");
    check_stop(node, send, stop->cancelled_index, "the cancel of its replay");
    for (uint32_t id = 1; id <= stops->newest_replay; id++)
        if ((stop->discards >> id & 1u) != 0)
            check_stop(node, send, stops->sweeps[id].index, "a discard of many messages");
}
