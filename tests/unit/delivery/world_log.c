/* The world's log: takes proposals, applies them to the store, and tells the scheduler. */
#include "world_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { PROPOSALS_MAX = 16 };

struct proposal {
    STAILQ_ENTRY(proposal) link;
    uint64_t token; /* 0: of the test. */
    struct encoder command;
};

/* ---- The port ---- */

static bool port_accepts(void *context)
{
    const struct world *world = context;
    const struct proposal *proposal;
    uint32_t count = 0;
    STAILQ_FOREACH(proposal, &world->proposals, link)
    count++;
    return world->steady || count < PROPOSALS_MAX;
}

/* Puts a command before all proposals in flight. */
static void put_first(struct world *world, struct slice command)
{
    struct proposal *proposal = memory_new_zeroed(1, sizeof *proposal);
    encoder_bytes(&proposal->command, command);
    STAILQ_INSERT_HEAD(&world->proposals, proposal, link);
}

void world_append(struct world *world, struct slice command, uint64_t token)
{
    struct proposal *proposal = memory_new_zeroed(1, sizeof *proposal);
    proposal->token = token;
    encoder_bytes(&proposal->command, command);
    STAILQ_INSERT_TAIL(&world->proposals, proposal, link);
    world->proposed += token != 0;
}

static void port_propose(void *context, struct slice command, uint64_t token)
{
    world_append(context, command, token);
}

static void port_propose_joined(void *context, struct slice command)
{
    world_append(context, command, 0);
}

static void port_let_wait(void *context)
{
    ((struct world *)context)->patient++;
}

static void port_hurry(void *context)
{
    struct world *world = context;
    if (!world->ignores_hurry)
        world->patient = 0;
}

bool world_outcomes_wait(const struct world *world)
{
    const struct proposal *proposal;
    uint32_t count = 0;
    STAILQ_FOREACH(proposal, &world->proposals, link)
    count++;
    return count > 0 && count == world->patient;
}

static uint64_t port_applied_index(void *context)
{
    return ((struct world *)context)->index;
}

void world_connect_log(struct delivery_port *port)
{
    port->accepts = port_accepts;
    port->propose = port_propose;
    port->propose_joined = port_propose_joined;
    port->let_wait = port_let_wait;
    port->hurry = port_hurry;
    port->applied_index = port_applied_index;
}

/* ---- Apply ---- */

/* Notes which messages are decided by outcomes in the log. */
static void note_outcomes(struct world *world, const struct command *command)
{
    struct arena arena = {0};
    struct command_outcomes outcomes;
    if (command->type != COMMAND_OUTCOMES)
        return;
    assert_int_equal(command_outcomes_decode(command->body, &arena, &outcomes), 0);
    for (uint32_t i = 0; i < outcomes.count; i++) {
        struct seen *seen = &world->seen[outcomes.publisher_id][outcomes.outcomes[i].position];
        seen->undecided = false;
        seen->settled = outcomes.outcomes[i].state != DELIVERY_RETRYING;
    }
    arena_close(&arena);
}

/* Expects that each scheduled message gets its position in time. */
static void note_release(struct world *world, const struct command_result *result)
{
    if (result->count == 0)
        return;
    for (uint32_t i = 0; i < result->count; i++) {
        uint64_t position = result->position + i;
        uint64_t due_ms = world->due_ms[world->released++];
        assert_in_range(world->now_ms, due_ms, due_ms + world->late_ms_max);
        world->messages[position].topic = (uint32_t)result->id;
        world->position_last = position;
    }
    scheduler_released(world->scheduler, (uint32_t)result->id, world->position_last);
}

static void tell_scheduler(struct world *world, const struct command *command,
                           const struct command_result *result)
{
    struct command_pause pause;
    uint32_t id;
    scheduler_stopped(world->scheduler, result, world->now_ms);
    if (command->type == COMMAND_OUTCOMES || command->type == COMMAND_WITHDRAW)
        scheduler_keys_changed(world->scheduler, false, result, world->now_ms);
    if (result->reordered_id != 0)
        scheduler_decided(world->scheduler, result->reordered_id, world->now_ms);
    if (result->dropped > 0 || result->unparked || command->type == COMMAND_ERASE)
        scheduler_changed(world->scheduler, 0, false, result, world->now_ms);
    if (command->type == COMMAND_GRANT && result->code != 0 && result->position != 0)
        scheduler_passed(world->scheduler, (uint32_t)result->id, result->position);
    if (result->code != 0)
        return;
    if (command->type == COMMAND_MESSAGES) {
        uint32_t count;
        struct slice records;
        struct message message;
        assert_int_equal(command_messages_decode(command->body, &count, &records), 0);
        for (uint32_t i = 0; i < count; i++) {
            assert_int_equal(message_next(&records, &message), 0);
            message.id = result->id + i;
            message.received_ms = result->time_ms;
            world->position_last = result->id + i;
            if (message_is_later(&message))
                scheduler_scheduled(world->scheduler, message.topic_id, message.schedule_ms);
            else
                scheduler_published(world->scheduler, message.topic_id, result->id + i, &message);
        }
    } else if (command->type == COMMAND_RELEASE) {
        note_release(world, result);
    } else if (command->type == COMMAND_PUBLISHER_PAUSE) {
        assert_int_equal(command_pause_decode(command->body, &pause), 0);
        scheduler_pause(world->scheduler, pause.publisher_id, pause.paused, world->now_ms);
        if (!pause.paused)
            world->held_until_ms[pause.publisher_id] = 0;
    } else if (command->type == COMMAND_PUBLISHER_UPDATE) {
        struct command_publisher_update update;
        assert_int_equal(command_publisher_update_decode(command->body, &update), 0);
        scheduler_update(world->scheduler, update.publisher_id, &update.options, world->now_ms);
    } else if (command->type == COMMAND_RETRY || command->type == COMMAND_DISCARD) {
        struct command_decision decision;
        assert_int_equal(command_decision_decode(command->body, &decision), 0);
        scheduler_changed(world->scheduler, decision.publisher_id, command->type == COMMAND_RETRY,
                          result, world->now_ms);
    } else if (result->only_queued) {
        scheduler_queued(world->scheduler, (uint32_t)result->id, world->now_ms);
    } else if (command->type == COMMAND_REPLAY_STEP) {
        scheduler_decided(world->scheduler, (uint32_t)result->id, world->now_ms);
    } else if (command->type == COMMAND_PUBLISHER_DELETE) {
        assert_int_equal(command_id_decode(command->body, &id), 0);
        scheduler_remove_publisher(world->scheduler, id);
        world->gone[id] = true;
        world->open[id] = 0;
    }
}

/* Removes the first proposal of a list. */
static void drop_first(struct proposals *proposals)
{
    struct proposal *proposal = STAILQ_FIRST(proposals);
    STAILQ_REMOVE_HEAD(proposals, link);
    encoder_close(&proposal->command);
    free(proposal);
}

void world_drop_proposals(struct world *world)
{
    while (!STAILQ_EMPTY(&world->proposals))
        drop_first(&world->proposals);
}

struct command_result world_apply_all(struct world *world, bool tell)
{
    struct encoder entry = {0};
    struct command_result last = {0};
    struct proposals proposals = STAILQ_HEAD_INITIALIZER(proposals);
    struct proposal *proposal;
    STAILQ_CONCAT(&proposals, &world->proposals);
    world->patient = 0;
    if (STAILQ_EMPTY(&proposals))
        return last;
    STAILQ_FOREACH(proposal, &proposals, link)
    encoder_bytes(&entry, encoder_slice(&proposal->command));
    struct arena arena = {0};
    struct error error = {0};
    struct command_result *results;
    uint32_t count;
    int rc = store_apply(world->store, ++world->index, encoder_slice(&entry), &arena, &results,
                         &count, &error);
    if (rc != 0)
        fail_msg("apply: %s", error.text);
    struct slice rest = encoder_slice(&entry);
    for (uint32_t i = 0; i < count; i++) {
        struct command command;
        assert_int_equal(command_next(&rest, &command), 0);
        if (results[i].code == 0)
            note_outcomes(world, &command);
        if (tell)
            tell_scheduler(world, &command, &results[i]);
        uint64_t token = STAILQ_FIRST(&proposals)->token;
        if (tell && token != 0)
            scheduler_proposal_applied(world->scheduler, token, &results[i], world->now_ms);
        drop_first(&proposals);
        if (i == 0 || !world->overtakes)
            last = results[i];
    }
    arena_close(&arena);
    encoder_close(&entry);
    return last;
}

void world_apply(struct world *world)
{
    world_apply_all(world, true);
}

struct command_result world_command_now(struct world *world, struct encoder *command)
{
    if (world->overtakes)
        put_first(world, encoder_slice(command));
    else
        world_append(world, encoder_slice(command), 0);
    encoder_close(command);
    return world_apply_all(world, true);
}
