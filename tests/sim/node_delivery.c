/* The port of a node's leadership: proposals, reads and requests to receivers. Does the same as
 * src/leader/dispatcher.c, without I/O. */
#include "node.h"

#include "base/memory.h"
#include "link.h"
#include "node_reads.h"
#include "world.h"

#include <stdlib.h>
#include <string.h>

/* ---- Proposals ---- */

static bool port_accepts(void *context)
{
    struct node *node = context;
    return proposer_check(node->proposer, 0) == 0;
}

static bool port_holds_lease(void *context)
{
    return node_holds_lease(context);
}

static void on_proposal(void *context, uint64_t token, int code, uint64_t index,
                        const struct command_result *result)
{
    struct node *node = context;
    (void)index;
    if (code == 0)
        leadership_proposal_applied(node->leadership, token, result, node_wall_ms(node));
}

/* Reports a proposal as applied that is not in the log. */
struct premature {
    struct event event;
    uint64_t token;
};

static void on_premature(struct event *event)
{
    struct node *node = event->owner;
    const struct command_result result = {.code = 0};
    leadership_proposal_applied(node->leadership, ((struct premature *)event)->token, &result,
                                node_wall_ms(node));
    free(event);
}

/* Applies a proposal too early if its rule is off. Returns true if it must not be proposed. */
static bool mutate(struct node *node, struct slice bytes, uint64_t token)
{
    enum mutant mutant = node->world->options.mutant;
    struct command command;
    if (mutant != MUTANT_NO_TAKEOVER && mutant != MUTANT_GRANTS_UNSEEN)
        return false;
    if (command_next(&bytes, &command) != 0 ||
        (mutant == MUTANT_NO_TAKEOVER && command.type != COMMAND_TAKEOVER) ||
        (mutant == MUTANT_GRANTS_UNSEEN && command.type != COMMAND_GRANT))
        return false;
    struct premature *premature = memory_new_zeroed(1, sizeof *premature);
    premature->event.run = on_premature;
    premature->token = token;
    node_schedule(node, &premature->event, 0);
    return mutant == MUTANT_NO_TAKEOVER;
}

static void port_propose(void *context, struct slice command, uint64_t token)
{
    struct node *node = context;
    struct slice rest = command;
    struct command decoded;
    if (command_next(&rest, &decoded) == 0) {
        ledger_proposed(node->world->ledger, node, &decoded);
        pullers_proposed(node, &decoded);
    }
    if (mutate(node, command, token))
        return;
    struct encoder *out = proposer_begin(node->proposer);
    encoder_bytes(out, command);
    proposer_end(node->proposer, on_proposal, node, token);
}

static void port_propose_joined(void *context, struct slice command)
{
    struct node *node = context;
    encoder_bytes(proposer_begin_joined(node->proposer), command);
    proposer_end(node->proposer, NULL, NULL, 0);
}

/* Few runs have dense traffic, so every other node waits without it. */
static void port_let_wait(void *context)
{
    struct node *node = context;
    if (node->id % 2 == 1 || proposer_expects_messages(node->proposer))
        proposer_let_wait(node->proposer, PROPOSER_OUTCOME_MS);
}

static void port_hurry(void *context)
{
    proposer_hurry(((struct node *)context)->proposer);
}

/* ---- Reads ---- */

struct pipeline_read {
    struct read read;
    struct delivery_read what;
};

static int run_read(struct read *read, struct view *view, struct error *error)
{
    return delivery_read_run(&((struct pipeline_read *)read)->what, view, &read->arena, error);
}

static void forget_doubt(const struct delivery_read *read)
{
    for (uint32_t i = 0; i < read->view_count; i++)
        for (uint32_t o = 0; o < read->views[i].open_count; o++)
            read->views[i].open[o].doubt = false;
}

static void read_done(struct read *read)
{
    struct delivery_read *what = &((struct pipeline_read *)read)->what;
    struct node *node = read->event.owner;
    if (what->kind == READ_PUBLISHERS && read->code == 0 &&
        node->world->options.mutant == MUTANT_FORGET_DOUBT)
        forget_doubt(what);
    if (what->kind == READ_OPEN && node->world->options.mutant == MUTANT_FORGET_DOUBT)
        for (uint32_t i = 0; read->code == 0 && i < what->item_count; i++)
            what->items[i].doubt = false;
    leadership_read_done(node->leadership, what, read->code, node_wall_ms(node));
}

static void forget_read(struct read *read)
{
    delivery_read_close(&((struct pipeline_read *)read)->what);
}

static uint64_t port_applied_index(void *context)
{
    return catalog_applied_index(((struct node *)context)->catalog);
}

static void port_read(void *context, const struct delivery_read *what)
{
    struct node *node = context;
    if (what->kind == READ_FEED || what->kind == READ_PARKED)
        ledger_record_round(node->world->ledger, what->publisher_id, what->from,
                            what->collapse_upto);
    struct pipeline_read *mine = memory_new_zeroed(1, sizeof *mine);
    node->epoch = what->epoch;
    mine->what = *what;
    mine->what.due.in_order &= mutant_now != MUTANT_FOLLOWER_OVERTAKES;
    mine->read.run = run_read;
    mine->read.done = read_done;
    mine->read.forget = forget_read;
    node_reads_submit(node, &mine->read, what->committed ? what->index : port_applied_index(node));
}

/* ---- Requests, time and randomness ---- */

static void port_send(void *context, const struct delivery_send *send)
{
    struct delivery_send wrong = *send;
    secrets_check_request(context, send->options);
    if (mutant_now == MUTANT_REPLAY_UNMARKED)
        wrong.replay_id = 0;
    if (mutant_now == MUTANT_BATCH_APART)
        wrong.rest = 0;
    if (send->options->type == PUBLISHER_LINK)
        link_send(context, &wrong);
    else if (target_is_pulled(send->options->target))
        pullers_send(context, &wrong);
    else
        receivers_send(context, &wrong);
}

static void on_wake(struct event *event)
{
    struct node *node = event->owner;
    if (node->wake_ms == event->due_ms)
        node->wake_ms = 0;
    free(event); /* Every event is followed by leadership_run(). */
}

/* Wakes at least a millisecond later, as src/leader/dispatcher.c does: time must pass even if
 * something due cannot be done. */
static void port_wake(void *context, uint64_t at_ms)
{
    struct node *node = context;
    uint64_t now = node->world->timeline.now_ms;
    uint64_t wall = node_wall_ms(node);
    uint64_t delay = at_ms > wall ? at_ms - wall : 1;
    if (at_ms == 0 || (node->wake_ms != 0 && node->wake_ms <= now + delay))
        return; /* Waking early does no harm. */
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_wake;
    node->wake_ms = now + delay;
    node_schedule(node, event, delay);
}

/* Work takes no time here, but now and then a turn ends early. */
static uint64_t port_clock_us(void *context)
{
    struct node *node = context;
    if (dice_chance(&node->world->dice, 20))
        node->worked_us += 5000;
    return node->worked_us;
}

static void port_random(void *context, uint8_t *bytes, size_t length)
{
    struct node *node = context;
    for (size_t i = 0; i < length; i++)
        bytes[i] = (uint8_t)dice_bits(&node->world->dice);
}

struct leadership *node_leadership_new(struct node *node)
{
    const struct delivery_port port = {
        .context = node,
        .accepts = port_accepts,
        .holds_lease = port_holds_lease,
        .propose = port_propose,
        .propose_joined = port_propose_joined,
        .let_wait = port_let_wait,
        .hurry = port_hurry,
        .read = port_read,
        .applied_index = port_applied_index,
        .send = port_send,
        .demand = pullers_demand,
        /* For other targets these come too late: the receivers get what was dispatched. */
        .recall = pullers_recall,
        .cancel = pullers_cancel,
        .wake = port_wake,
        .clock_us = port_clock_us,
        .random = port_random,
    };
    /* Some worlds have so low a limit that their publishers compete for it, and the others a node's. */
    bool is_tight = !node->world->options.is_scene && node->world->options.seed % 7 < 3;
    const struct leadership_options options = {.node_id = node->id,
                                               .sends_max = is_tight ? 40 : 8192};
    return leadership_new(&port, &options, node->catalog);
}
