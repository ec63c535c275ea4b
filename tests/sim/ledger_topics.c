/* Checks topics and removals. Retention removes only what nobody needs; deleting a publisher or a
 * topic removes what it had. No other undelivered message may disappear, unless it is erased. */
#include "ledger_internal.h"

/* ---- Removed messages ---- */

static void check_expired(struct world *world, uint64_t position, uint64_t cutoff_ms)
{
    struct ledger *ledger = world->ledger;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++) {
        const struct track *track = track_of(world, id, position);
        if (!ledger_has(ledger, id, position))
            continue;
        struct model_delivery told = ledger_delivery(ledger, id, position);
        bool reverted = told.reverted_ms != 0 && told.state == MODEL_DELIVERED && track->taken > 0;
        bool settled = told.state == MODEL_DISCARDED || track->delivered || reverted;
        bool done = told.state == MODEL_FILTERED || (settled && told.since_ms <= cutoff_ms);
        if (!done || track->open)
            oracle_violate(world,
                           "position %lu expires, and publisher %u has not "
                           "settled it (state %d)",
                           (unsigned long)position, id, told.state);
    }
}

/* Marks the messages that the model no longer keeps. */
static void let_go(struct world *world, const struct command_expire *expire)
{
    struct ledger *ledger = world->ledger;
    for (uint64_t id = 1; id <= ledger->position; id++) {
        if (ledger->gone[id] || !model_is_gone(ledger->model, id))
            continue;
        uint64_t position = model_position(ledger->model, id);
        if (expire != NULL)
            check_expired(world, position,
                          expire_is_by_age(expire->mode) ? expire->cutoff_ms : UINT64_MAX);
        ledger->gone[id] = true;
        ledger->tokens[ledger->token_of[id]].gone++;
        ledger->removed_index[position] = ledger->index;
        if (position != 0)
            ledger->topic_of[position] = 0;
        world->result->totals.let_go++;
    }
}

static void record_expire(struct world *world, const struct command *command)
{
    struct command_expire expire;
    if (command_expire_decode(command->body, &expire) == 0)
        let_go(world, &expire);
}

static void record_erase(struct world *world, uint64_t index)
{
    struct ledger *ledger = world->ledger;
    for (uint64_t p = 1; p <= ledger->position; p++) {
        if (ledger->topic_of[p] == 0 ||
            !model_is_gone(ledger->model, model_id_at(ledger->model, p)))
            continue;
        ledger->erased_index[p] = index;
        for (uint32_t id = 1; id <= ledger->publisher_count; id++)
            ledger_close_track(world, id, p);
    }
    let_go(world, NULL);
}

void ledger_record_room(struct world *world)
{
    let_go(world, &(struct command_expire){.mode = EXPIRE_EXCESS});
}

/* ---- Topics ---- */

static void record_create(struct world *world, const struct command *command, uint64_t id)
{
    struct ledger *ledger = world->ledger;
    struct topic_options options;
    if (topic_options_decode(command->body, &options) != 0)
        return;
    if (id > TOPICS_MAX) {
        oracle_violate(world, "too many topics");
        return;
    }
    ledger->topic_count = (uint32_t)id;
    ledger->topics[id] =
        (struct ledger_topic){.exists = true, .number = (uint32_t)token_of_payload(options.name)};
}

void ledger_delete_publisher(struct world *world, uint32_t id, uint64_t index)
{
    world->ledger->publishers[id].exists = false;
    world->ledger->publishers[id].stopped_index = index;
    world->result->totals.deleted++;
}

static void record_delete(struct world *world, const struct command *command, uint64_t index)
{
    struct ledger *ledger = world->ledger;
    struct command_topic_delete deletion;
    uint32_t publishers = 0;
    if (command_topic_delete_decode(command->body, &deletion) != 0)
        return;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++)
        if (ledger->publishers[id].exists && ledger->publishers[id].topic_id == deletion.topic_id) {
            ledger_delete_publisher(world, id, index);
            publishers++;
        }
    if (publishers > 0 && !deletion.force)
        oracle_violate(world, "topic %u goes with %u publishers, unforced", deletion.topic_id,
                       publishers);
    ledger->topics[deletion.topic_id].exists = false;
    let_go(world, NULL);
    world->result->totals.topics_deleted++;
}

/* ---- Purges ---- */

/* The last step finds less than its limit, or nothing. */
static void record_purge(struct world *world, const struct command *command,
                         const struct command_result *result)
{
    struct ledger *ledger = world->ledger;
    uint32_t id;
    uint32_t rows;
    if (command_purge_decode(command->body, &id, &rows) != 0)
        return;
    if (command->type == COMMAND_TOPIC_PURGE)
        ledger->topics[id].purged = result->count == 0;
    else
        ledger->publishers[id].purged = result->count < rows;
}

bool ledger_is_purged(const struct ledger *ledger)
{
    for (uint32_t id = 1; id <= ledger->topic_count; id++)
        if (!ledger->topics[id].exists && !ledger->topics[id].purged)
            return false;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++)
        if (!ledger->publishers[id].exists && !ledger->publishers[id].purged)
            return false;
    return true;
}

/* ---- All ---- */

bool ledger_record_topic(struct world *world, const struct command *command,
                         const struct command_result *result, uint64_t index)
{
    switch (command->type) {
    case COMMAND_TOPIC_CREATE:
        record_create(world, command, result->id);
        return true;
    case COMMAND_TOPIC_DELETE:
        record_delete(world, command, index);
        return true;
    case COMMAND_EXPIRE:
        record_expire(world, command);
        return true;
    case COMMAND_ERASE:
        if (result->topic_id != 0) /* Otherwise a purge rewrites runs. */
            record_erase(world, index);
        return true;
    case COMMAND_PURGE:
    case COMMAND_TOPIC_PURGE:
        record_purge(world, command, result);
        return true;
    default:
        return false;
    }
}
