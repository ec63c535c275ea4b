#include "ledger.h"

#include "base/memory.h"
#include "ledger_internal.h"
#include "oracle_stop.h"
#include "trace.h"

#include <stdlib.h>

struct ledger *ledger_new(void)
{
    struct ledger *ledger = memory_new_zeroed(1, sizeof *ledger);
    ledger->model = model_new();
    ledger->stops = stops_new();
    ledger->tracks = memory_new_zeroed(PUBLISHERS_MAX + 1, sizeof *ledger->tracks);
    ledger->drafts = memory_new_zeroed(PUBLISHERS_MAX + 1, sizeof *ledger->drafts);
    return ledger;
}

void ledger_free(struct ledger *ledger)
{
    model_free(ledger->model);
    free(ledger->stops);
    free(ledger->entries);
    free(ledger->tracks);
    free(ledger->drafts);
    free(ledger);
}

struct ledger_entry *ledger_entry(struct ledger *ledger, uint64_t index)
{
    if (index >= ledger->capacity) {
        uint64_t capacity = (index + 128) * 2;
        ledger->entries = memory_resize(ledger->entries, capacity * sizeof *ledger->entries);
        memset(ledger->entries + ledger->capacity, 0,
               (capacity - ledger->capacity) * sizeof *ledger->entries);
        ledger->capacity = capacity;
    }
    return &ledger->entries[index];
}

/* ---- Messages ---- */

/* Gives a message the next position. */
static void take_position(struct world *world, uint64_t id, uint64_t position, uint32_t topic_id)
{
    struct ledger *ledger = world->ledger;
    ledger->position = position;
    ledger->topic_of[position] = topic_id;
    ledger->token_at[position] = ledger->token_of[id];
}

static void record_messages(struct world *world, const struct command *command,
                            const struct command_result *result)
{
    struct ledger *ledger = world->ledger;
    uint32_t count;
    struct slice records;
    struct message message;
    if (command_messages_decode(command->body, &count, &records) != 0)
        return;
    for (uint32_t i = 0; i < count && message_next(&records, &message) == 0; i++) {
        uint64_t id = result->id + i;
        uint64_t token = token_of_payload(message.payload);
        struct ledger_token *known = &ledger->tokens[token];
        if (id != ledger->position + 1 || id > POSITIONS_MAX) {
            oracle_violate(world, "id %lu after %lu", (unsigned long)id,
                           (unsigned long)ledger->position);
            return;
        }
        ledger->position = id;
        ledger->token_of[id] = token;
        ledger->received_ms[id] = result->time_ms;
        if (message.schedule_ms <= result->time_ms)
            take_position(world, id, id, message.topic_id);
        /* An idempotency key ends with its topic. */
        if (known->stored++ > 0 && known->keyed && known->stored_topic_id == message.topic_id)
            oracle_violate(world, "token %lu has a key and is stored twice", (unsigned long)token);
        known->id = id;
        known->stored_topic_id = message.topic_id;
        world->result->totals.messages++;
    }
}

/* Gives a scheduled message the next position. All stores must agree with the naive model on
 * that. */
static bool leave_schedule(struct world *world, uint64_t position, uint32_t topic_id)
{
    struct ledger *ledger = world->ledger;
    if (position != ledger->position + 1 || position > POSITIONS_MAX) {
        oracle_violate(world, "position %lu after %lu", (unsigned long)position,
                       (unsigned long)ledger->position);
        return false;
    }
    take_position(world, model_id_at(ledger->model, position), position, topic_id);
    return true;
}

static void record_release(struct world *world, const struct command_result *result)
{
    for (uint32_t i = 0; i < result->count; i++) {
        uint64_t position = result->position + i;
        if (!leave_schedule(world, position, (uint32_t)result->id))
            return;
        oracle_released(world, position);
    }
}

static void record_discard(struct world *world, const struct command_result *result)
{
    if (result->position == 0)
        return;
    leave_schedule(world, result->position, result->topic_id);
    world->result->totals.unscheduled++;
}

static void record_cancel(struct world *world, const struct command_result *result)
{
    for (uint32_t i = 0; i < result->count; i++)
        leave_schedule(world, result->position + i, result->topic_id);
    world->result->totals.swept_scheduled += result->count;
}

const struct message_spec *ledger_message(const struct ledger *ledger, uint64_t position)
{
    return &ledger->tokens[ledger->token_at[position]].message_spec;
}

/* ---- Commands ---- */

static void record_takeover(struct world *world, uint64_t term, uint64_t index)
{
    struct ledger *ledger = world->ledger;
    uint64_t found = 0;
    uint64_t fresh = 0;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++) {
        struct ledger_publisher *publisher = &ledger->publishers[id];
        for (uint64_t p = 1; publisher->exists && p <= ledger->position; p++) {
            struct track *track = &ledger->tracks[id][p];
            track->doubtful |= track->undecided;
            if (!track->open)
                continue;
            found++;
            fresh += !track->taken_over;
            track->taken_over = true;
            track->open = ledger_delivery(ledger, id, p).state == MODEL_OPEN;
            publisher->open -= !track->open;
        }
    }
    /* Deliveries that were already in doubt may have stayed so. A leader whose first transfer
     * failed takes over again in its own term: what it had open is in doubt, though its next
     * transfer may have begun. */
    bool own = term == ledger->drained_term;
    if (fresh > 0 && !own && ledger->drained_term != 0 &&
        ledger->takeover_term == ledger->drained_term)
        oracle_violate(world,
                       "%lu positions are open after a handover that had "
                       "drained",
                       (unsigned long)fresh);
    ledger->drained_term = 0;
    ledger->takeover_term = term;
    ledger->takeover_index = index;
    world->result->totals.takeovers++;
    world->result->totals.doubted += found;
}

static void tell(struct world *world, const struct command *command,
                 const struct command_result *result, const struct entry *entry,
                 struct arena *arena)
{
    trace(world, TRACE_COMMAND, entry->index, command->type, (uint64_t)(uint32_t)result->code,
          result->id);
    if (command->type == COMMAND_REPLAY_STEP && result->code == 0)
        ledger_check_replay_step(world, command, entry, arena);
    if (!model_apply(world->ledger->model, command, result))
        oracle_violate(world, "entry %lu: command %u has another result in the naive model than %d",
                       (unsigned long)entry->index, command->type, result->code);
    if (command->type == COMMAND_MESSAGES)
        ledger_record_room(world);
    world->result->totals.dropped += result->dropped;
    if (result->code != 0)
        return;
    switch (command->type) {
    case COMMAND_MESSAGES:
        record_messages(world, command, result);
        if ((command->flags & COMMAND_LINKED) != 0)
            world->options.stored(world, command);
        break;
    case COMMAND_RELEASE:
        record_release(world, result);
        break;
    case COMMAND_DISCARD:
        record_discard(world, result);
        break;
    case COMMAND_CANCEL:
        record_cancel(world, result);
        break;
    case COMMAND_TAKEOVER:
        record_takeover(world, entry->term, entry->index);
        break;
    default:
        if (!ledger_record_topic(world, command, result, entry->index))
            ledger_record_delivery(world, command, result, entry, arena);
        break;
    }
    if (!world_is_red(world))
        oracle_stop_applied(world, command, result, entry->index);
}

/* ---- Entries ---- */

static uint64_t hash_results(const struct command_result *results, uint32_t count)
{
    uint64_t hash = 1;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t values[] = {(uint64_t)(uint32_t)results[i].code, results[i].count,
                                   results[i].id, results[i].position, results[i].time_ms};
        for (unsigned v = 0; v < 5; v++)
            hash = (hash ^ values[v]) * 0x9e3779b97f4a7c15u ^ hash >> 31;
    }
    return hash;
}

/* Catches a wrong counter at the entry that changed it. */
static void check_counters(struct node *node, uint64_t index)
{
    char text[200];
    if (!model_counts(node->world->ledger->model, node->store, text, sizeof text))
        oracle_violate(node->world, "node %u, after entry %lu: %s", node->id, (unsigned long)index,
                       text);
}

void ledger_check_state(struct ledger *ledger, struct node *node)
{
    uint64_t index = store_applied_index(node->store);
    struct ledger_entry *known = ledger_entry(ledger, index);
    struct state_hash state = store_state_hash(node->store);
    if (!store_hash_known(node->store))
        return;
    if (known->hash_known && (known->hash.low != state.low || known->hash.high != state.high))
        oracle_violate(node->world, "node %u: another state after entry %lu", node->id,
                       (unsigned long)index);
    known->hash_known = true;
    known->hash = state;
}

void ledger_applied(struct ledger *ledger, struct node *node, const struct entry *entry,
                    const struct command_result *results, uint32_t count)
{
    ledger_check_state(ledger, node);
    struct world *world = node->world;
    struct ledger_entry *known = ledger_entry(ledger, entry->index);
    uint64_t hash = hash_results(results, count);
    if (known->results != 0) {
        if (known->results != hash)
            oracle_violate(world, "node %u: entry %lu has other results", node->id,
                           (unsigned long)entry->index);
        return;
    }
    if (entry->index <= ledger->index)
        oracle_violate(world, "node %u applies entry %lu late", node->id,
                       (unsigned long)entry->index);
    known->results = hash;
    known->clock_ms = count > 0 ? results[count - 1].time_ms : 0;
    ledger->index = entry->index;
    struct slice rest = entry->payload;
    struct arena arena = {0};
    struct command command;
    for (uint32_t i = 0; i < count && command_next(&rest, &command) == 0; i++)
        tell(world, &command, &results[i], entry, &arena);
    arena_close(&arena);
    check_counters(node, entry->index);
}
