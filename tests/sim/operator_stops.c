#include "operator_stops.h"

#include "storage/model/feature_level.h"
#include "world.h"

#include <stdio.h>

/* Aims the client at one of the open deliveries, which are stopped or not. Returns false if there is
 * none. */
static bool aim_at_open(struct client *client, bool is_stopped)
{
    struct world *world = client->world;
    const struct ledger *ledger = world->ledger;
    uint64_t found = 0;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++)
        for (uint64_t p = 1; p <= ledger->position; p++)
            if (ledger_has(ledger, id, p) && ledger->tracks[id][p].open &&
                ledger_delivery(ledger, id, p).is_stopped == is_stopped &&
                dice_below(&world->dice, ++found) == 0) {
                client->publisher = id;
                client->message = model_id_at(ledger->model, p);
            }
    return found > 0;
}

static void begin_undo(struct client *client, bool may_replay)
{
    client->action = ACTION_RETRY;
    if (!may_replay || dice_chance(&client->world->dice, 600))
        return;
    client->action = ACTION_REPLAY;
    client->state = DELIVERY_DISCARDED;
    client->filter = 0;
    client->any_state = client->discards = false;
}

static void begin_discard_many(struct client *client)
{
    struct dice *dice = &client->world->dice;
    struct discard_spec *discard = &client->world->discard;
    uint32_t all = (2u << DELIVERY_DEAD) - 1;
    discard->states = dice_chance(dice, 600) ? all : (uint32_t)dice_between(dice, 1, all);
    discard->key = dice_chance(dice, 300) ? (uint8_t)dice_between(dice, 1, MESSAGE_KEYS) : 0;
    discard->has_text = dice_chance(dice, 150);
    client->filter = dice_chance(dice, 400) ? (uint8_t)dice_below(dice, FILTERS) : 0;
    client->action = ACTION_REPLAY;
}

/* Cancels the replay of the open delivery at which the client aims. Returns false if none runs. */
static bool begin_cancel(struct client *client)
{
    const struct ledger *ledger = client->world->ledger;
    uint64_t position = model_position(ledger->model, client->message);
    client->replay = ledger_delivery(ledger, client->publisher, position).replay_id;
    if (client->replay != 0 && model_replay_runs(ledger->model, client->replay))
        client->action = ACTION_CANCEL;
    return client->action == ACTION_CANCEL;
}

/* Aims the client at a publisher that has a scheduled message, and its topic to itself. */
static bool aim_at_schedule(struct client *client)
{
    const struct ledger *ledger = client->world->ledger;
    for (uint64_t message = 1; message <= ledger->position; message++) {
        uint32_t found = 0;
        if (model_position(ledger->model, message) != 0)
            continue;
        for (uint32_t id = 1; id <= ledger->publisher_count; id++)
            if (model_shown(ledger->model, id, message).exists) {
                client->publisher = id;
                found++;
            }
        if (found == 1)
            return true;
    }
    return false;
}

static void begin_stop(struct client *client, bool may_replay)
{
    struct world *world = client->world;
    struct dice *dice = &world->dice;
    /* An incident lasts: the target's next requests hang too. */
    if (dice_chance(dice, 300))
        world->receivers.modes[client->publisher] = RECEIVER_SLOW;
    if (dice_chance(dice, 400) && begin_cancel(client))
        return;
    if (may_replay && dice_chance(dice, 400))
        begin_discard_many(client);
    else
        client->action = ACTION_DISCARD;
}

bool operator_stops_begin(struct client *client, bool may_replay)
{
    struct dice *dice = &client->world->dice;
    if (dice_chance(dice, 200) && aim_at_open(client, true))
        begin_undo(client, may_replay);
    else if (dice_chance(dice, 180) && aim_at_open(client, false))
        begin_stop(client, may_replay);
    else if (may_replay && dice_chance(dice, 80) && aim_at_schedule(client))
        begin_discard_many(client);
    return client->action != ACTION_NONE;
}

bool operator_stops_encode(struct node *node, const struct client *client, struct encoder *out)
{
    const struct discard_spec *discard = &node->world->discard;
    if (client->action != ACTION_REPLAY || discard->states == 0)
        return false;
    char key[8];
    snprintf(key, sizeof key, "k%u", discard->key);
    struct command_replay_start start = {
        .detailed = true,
        .request = {.action = REPLAY_DISCARD,
                    .states = discard->states,
                    .key = slice_text(discard->key != 0 ? key : ""),
                    .text = slice_text(discard->has_text ? "\"a\"" : "")},
        .publisher_id = client->publisher,
        .upto = UINT64_MAX,
        .filter = filter_text(client->filter)};
    if (catalog_identity(node->catalog)->level < FEATURE_LEVEL_STOP)
        start.request.states &= ~(1u << DELIVERY_SCHEDULED);
    size_t begun = out->length;
    command_replay_start_encode(out, node_wall_ms(node), &start);
    command_sign(out, begun, &(struct author){.who = slice_text("operator")});
    return true;
}
