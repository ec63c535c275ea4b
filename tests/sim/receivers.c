#include "receivers.h"

#include "base/memory.h"
#include "batches.h"
#include "oracle_stop.h"
#include "trace.h"
#include "world.h"

#include <assert.h>
#include <stdlib.h>

enum {
    TIMEOUT_MS = 1000,
    STATUS_OK = 200,
    STATUS_GONE = 410,
    STATUS_REJECTED = 422,
    STATUS_SLOWER = 429,
    STATUS_BROKEN = 500,
    STATUS_AWAY = 503,
    STATUS_GATEWAY = 504,
    LIMITED_MS = 50, /* Between two requests. */
    PATIENCE_MS_MOST = 1500,
    POISON = 17, /* One message in this many. */
};

/* A request, as its sender sees it. It holds references to the messages. */
struct request {
    struct event event;
    struct delivery_send sends[CHUNK_MAX];
    uint32_t count;
    uint32_t publisher_id;
    uint64_t started_ms;
    struct attempt attempt;
    uint64_t retry_after_ms;      /* Retry-After; 0: none. */
    uint64_t index;               /* The last entry that its sender had applied. */
    bool has_batch;               /* Its publisher has the option `batch`. */
    bool stale;                   /* Its connection was being closed. */
    struct permit_issuer *issuer; /* A reference, if a sender thread would send it; or NULL. */
    uint64_t receipt;             /* Of a request that a poll has fetched; 0: it was sent. */
};

static void drop(struct event *event)
{
    struct request *request = (struct request *)event;
    for (uint32_t i = 0; i < request->count; i++)
        shared_message_unref(request->sends[i].shared);
    if (request->issuer != NULL)
        permit_issuer_unref(request->issuer);
}

static void report(const struct request *request, enum target_end end, uint64_t hold_until_ms)
{
    struct node *node = request->event.owner;
    for (uint32_t i = 0; i < request->count; i++) {
        const struct target_result result = {
            .epoch = request->sends[0].epoch,
            .publisher_id = request->publisher_id,
            .token = request->sends[i].token,
            .follows = i > 0,
            .rest = request->count - 1 - i,
            .end = end,
            .attempt = &request->attempt,
            .hold_until_ms = hold_until_ms,
        };
        leadership_report(node->leadership, &result, node_wall_ms(node));
    }
}

static void on_answer(struct event *event)
{
    struct request *request = (struct request *)event;
    struct node *node = event->owner;
    /* A worker reports only a status, or that it has found no service. */
    bool has_result = request->attempt.status != 0 || request->attempt.class == ATTEMPT_CONNECT;
    bool goes_back = false;
    if (request->receipt != 0 &&
        !(has_result &&
          pullers_settle(node, request->receipt, request->attempt.status != 0, &goes_back))) {
        node->requests--;
        event_drop(event);
        return;
    }
    if (request->attempt.class != ATTEMPT_OK)
        trace(node->world, TRACE_FAILED, request->publisher_id, request->sends[0].shared->position,
              request->attempt.class, 0);
    node->requests--;
    if (node->world->options.mutant == MUTANT_OLD_ANSWERS)
        request->sends[0].epoch = node->epoch;
    uint64_t hold_until_ms = 0;
    if (request->retry_after_ms > 0) {
        hold_until_ms = node_wall_ms(node) + request->retry_after_ms;
        oracle_held(node, request->sends, request->index, hold_until_ms);
    }
    if (goes_back)
        report(request, TARGET_NOT_SENT, 0);
    else
        report(request, request->stale ? TARGET_STALE : TARGET_ATTEMPTED, hold_until_ms);
    event_drop(event);
}

static void answer(struct request *request, enum attempt_class class, uint16_t status,
                   uint64_t delay_ms)
{
    request->attempt =
        (struct attempt){.class = class, .status = status, .started_ms = request->started_ms};
    request->event.run = on_answer;
    node_schedule(request->event.owner, &request->event, delay_ms);
}

/* A receiver gets a message. The event outlives the sender. */
struct taking {
    struct event event;
    struct world *world;
    uint32_t publisher_id;
    uint64_t position;
    bool marked;
};

static void on_taking(struct event *event)
{
    struct taking *taking = (struct taking *)event;
    oracle_taken(taking->world, taking->publisher_id, taking->position, taking->marked);
    free(taking);
}

static void take_first(struct world *world, const struct request *request, uint32_t count,
                       uint64_t delay_ms)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct delivery_send *send = &request->sends[i];
        struct taking *taking = memory_new_zeroed(1, sizeof *taking);
        oracle_reaches(world, send->publisher_id, send->shared->position, send->doubt);
        taking->event.run = on_taking;
        taking->world = world;
        taking->publisher_id = request->publisher_id;
        taking->position = send->shared->position;
        taking->marked = send->doubt;
        timeline_add(&world->timeline, &taking->event, world->timeline.now_ms + delay_ms);
    }
}

static void take(struct world *world, const struct request *request, uint64_t delay_ms)
{
    take_first(world, request, request->count, delay_ms);
}

/* Returns how long the receiver works on a request. */
static uint64_t pace(struct dice *dice, enum receiver_mode mode)
{
    return mode == RECEIVER_SLOW ? dice_between(dice, 20, 1400) : dice_between(dice, 1, 12);
}

/* Returns the position of a message that the receiver refuses, until it is repaired at the end; 0:
 * the request has none. */
static uint64_t poison_of(const struct world *world, const struct request *request)
{
    for (uint32_t i = 0; !world->quiet && i < request->count; i++) {
        uint64_t position = request->sends[i].shared->position;
        if ((position * 7 + request->publisher_id) % POISON == 0)
            return position;
    }
    return 0;
}

static uint16_t status_of(uint64_t position)
{
    static const uint16_t statuses[] = {STATUS_REJECTED, STATUS_BROKEN, STATUS_AWAY};
    return statuses[position % 3];
}

/* Rejects a batch for one of its messages, or returns false. The log learns nothing of this request,
 * so it does not count as an attempt for the oracle either. */
static bool reject_batch(struct request *request, uint64_t work_ms)
{
    struct world *world = ((struct node *)request->event.owner)->world;
    uint64_t poison = poison_of(world, request);
    if (request->count == 1 || request->has_batch || poison == 0 ||
        status_of(poison) != STATUS_REJECTED)
        return false;
    for (uint32_t i = 0; i < request->count; i++)
        oracle_stop_sends(request->event.owner, &request->sends[i]);
    world->result->totals.split++;
    answer(request, ATTEMPT_HTTP_4XX, STATUS_REJECTED, work_ms + 1);
    return true;
}

/* Answers with an error, or returns false. */
static bool refuse(struct request *request, enum receiver_mode mode, uint64_t work_ms)
{
    struct world *world = ((struct node *)request->event.owner)->world;
    struct dice *dice = &world->dice;
    uint16_t ordered = world->receivers.status;
    if (ordered != 0) {
        request->retry_after_ms = ordered == STATUS_AWAY ? PATIENCE_MS_MOST : 0;
        answer(request, ordered < 500 ? ATTEMPT_HTTP_4XX : ATTEMPT_HTTP_5XX, ordered, work_ms + 1);
        return true;
    }
    if (mode == RECEIVER_BUSY && dice_chance(dice, 700)) {
        request->retry_after_ms = dice_between(dice, 100, PATIENCE_MS_MOST);
        answer(request, ATTEMPT_HTTP_5XX, STATUS_AWAY, work_ms + 1);
        return true;
    }
    uint64_t *free_ms = &world->receivers.free_ms[request->publisher_id];
    if (mode == RECEIVER_LIMITED && world->timeline.now_ms < *free_ms) {
        answer(request, ATTEMPT_HTTP_4XX, STATUS_SLOWER, 1);
        return true;
    }
    *free_ms = world->timeline.now_ms + LIMITED_MS;
    bool failing = mode == RECEIVER_FAILING;
    if (failing && dice_chance(dice, 15)) {
        answer(request, ATTEMPT_HTTP_4XX, STATUS_GONE, work_ms + 1);
        return true;
    }
    uint64_t poison = poison_of(world, request);
    if (poison == 0 && !(failing && dice_chance(dice, 500)))
        return false;
    uint16_t status = status_of(poison != 0 ? poison : request->sends[0].shared->position);
    if (request->has_batch) /* The receiver's loop stops midway. */
        take_first(world, request, (uint32_t)dice_below(dice, request->count), work_ms);
    else if (request->count > 1 && status == STATUS_REJECTED)
        status = STATUS_BROKEN;
    answer(request, status < 500 ? ATTEMPT_HTTP_4XX : ATTEMPT_HTTP_5XX, status, work_ms + 1);
    return true;
}

/* Sends the request over a kept connection that the receiver is closing; the message may still
 * arrive. Returns false if the connection is good. */
static bool meet_stale_connection(struct request *request, uint64_t work_ms)
{
    struct world *world = ((struct node *)request->event.owner)->world;
    bool fresh = false;
    for (uint32_t i = 0; i < request->count; i++)
        fresh |= request->sends[i].fresh;
    if (world->quiet || fresh || request->receipt != 0 || !dice_chance(&world->dice, 20))
        return false;
    if (dice_chance(&world->dice, 300))
        take(world, request, work_ms);
    request->stale = true;
    world->result->totals.stale++;
    answer(request, ATTEMPT_PROTOCOL, 0, 1);
    return true;
}

/* Breaks the connection when the receiver has a part of the request, whatever it has answered by
 * then. */
static bool take_half(struct request *request, uint64_t work_ms)
{
    struct world *world = ((struct node *)request->event.owner)->world;
    if (world->quiet || !dice_chance(&world->dice, 10))
        return false;
    if (world->options.mutant == MUTANT_HALF_DELIVERED)
        answer(request, ATTEMPT_OK, STATUS_OK, work_ms);
    else
        answer(request, ATTEMPT_PROTOCOL, 0, work_ms);
    return true;
}

static bool may_go_out(struct node *node, const struct delivery_send *send)
{
    bool old = send->epoch != node->epoch;
    return old && node->world->options.mutant == MUTANT_OLD_REQUESTS
               ? leadership_may_send(node->leadership, 0, 0)
               : leadership_admit(node->leadership, send->epoch, send->publisher_id, send->token,
                                  node_wall_ms(node));
}

/* A sender thread knows only the lease and the permit, which must refuse whatever the leader does. */
static void check_refusal(struct node *node, const struct request *request)
{
    const struct permit *permit = &request->sends[0].permit;
    uint64_t now_ms = node_wall_ms(node);
    if (request->issuer != NULL && leadership_may_send(node->leadership, 0, 0) &&
        permit_is_valid(permit, now_ms) && permit_take_token(permit, now_ms))
        oracle_violate(
            node->world, "publisher %u: a permit lets position %lu go, which node %u holds back",
            request->publisher_id, (unsigned long)request->sends[0].shared->position, node->id);
}

static void receive(struct request *request, enum receiver_mode mode);

static void on_sending(struct event *event)
{
    struct request *request = (struct request *)event;
    struct node *node = event->owner;
    struct world *world = node->world;
    struct dice *dice = &world->dice;
    enum receiver_mode mode = world->receivers.modes[request->publisher_id];
    bool is_replaced = node->leading_term < world->oracle.elected_term;
    if (mode == RECEIVER_AWAY || (is_replaced && node_overslept(node))) {
        answer(request, ATTEMPT_CONNECT, 0, dice_between(dice, 1, 5));
        return;
    }
    for (uint32_t i = 0; i < request->count; i++) {
        /* A batch takes one token of a rate limit. */
        if (i > 0 && request->has_batch ? node_wall_ms(node) < request->sends[i].permit.until_ms
                                        : may_go_out(node, &request->sends[i]))
            continue;
        check_refusal(node, request);
        node->requests--;
        report(request, TARGET_NOT_SENT, 0);
        event_drop(event);
        return;
    }
    oracle_begins(node, request->sends, request->index);
    receive(request, mode);
}

static void receive(struct request *request, enum receiver_mode mode)
{
    struct node *node = request->event.owner;
    struct world *world = node->world;
    struct dice *dice = &world->dice;
    oracle_batch(world, request->sends, request->count);
    uint64_t work =
        world->receivers.working_ms != 0 ? world->receivers.working_ms : pace(dice, mode);
    if (reject_batch(request, work))
        return;
    if (request->has_batch)
        batches_check_request(world, request->sends, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        oracle_sends(node, &request->sends[i]);
        world->ledger->tracks[request->publisher_id][request->sends[i].shared->position]
            .was_batched = request->has_batch && request->count > 1;
    }
    if (meet_stale_connection(request, work) || refuse(request, mode, work) ||
        take_half(request, work))
        return;
    take(world, request, work);
    if (work > TIMEOUT_MS)
        answer(request, ATTEMPT_TIMEOUT, 0, TIMEOUT_MS);
    else if (!world->quiet && dice_chance(dice, 15))
        answer(request, ATTEMPT_PROTOCOL, 0, work + 2); /* The answer is lost. */
    else if (!world->quiet && dice_chance(dice, mode == RECEIVER_FAILING ? 300 : 10))
        answer(request, ATTEMPT_HTTP_5XX,
               world->options.mutant == MUTANT_GATEWAY_CERTAIN ? STATUS_BROKEN : STATUS_GATEWAY,
               work + 2);
    else
        answer(request, ATTEMPT_OK, STATUS_OK, work + 2);
}

/* Returns the time to connect. Sometimes that is nearly the whole timeout; often so for the mutant
 * that sends requests of an earlier epoch. */
static uint64_t connecting_ms(struct world *world)
{
    struct dice *dice = &world->dice;
    if (world->receivers.connecting_ms != 0)
        return world->receivers.connecting_ms;
    unsigned slow = world->options.mutant == MUTANT_OLD_REQUESTS ? 300 : 10;
    return !world->quiet && dice_chance(dice, slow) ? dice_below(dice, TIMEOUT_MS)
                                                    : dice_below(dice, 4);
}

void receivers_send(struct node *node, const struct delivery_send *send)
{
    struct receivers *receivers = &node->world->receivers;
    struct request *request = receivers->filling;
    if (request == NULL)
        request = memory_new_zeroed(1, sizeof *request);
    oracle_dispatches(node, send->publisher_id);
    assert(request->count < CHUNK_MAX);
    request->sends[request->count++] = *send;
    request->has_batch = send->options->batch != BATCH_NONE;
    if (request->has_batch && send->permit.until_ms < request->sends[0].permit.until_ms)
        request->sends[0].permit.until_ms = send->permit.until_ms; /* As in ticket_add(). */
    shared_message_ref(send->shared);
    receivers->filling = send->rest > 0 ? request : NULL;
    if (send->rest > 0)
        return;
    if (send->options->type == PUBLISHER_HTTP && !send->check) {
        request->issuer = send->permit.issuer;
        permit_issuer_ref(request->issuer);
    }
    request->event.run = on_sending;
    request->event.drop = drop;
    request->publisher_id = send->publisher_id;
    request->started_ms = node_wall_ms(node);
    request->index = catalog_applied_index(node->catalog);
    node->requests++;
    node_schedule(node, &request->event, connecting_ms(node->world));
}

void receivers_take_fetched(struct node *node, const struct delivery_send *send, uint64_t index,
                            uint64_t receipt, bool is_lost)
{
    enum receiver_mode mode = node->world->receivers.modes[send->publisher_id];
    struct request *request = memory_new(sizeof *request);
    *request = (struct request){.event = {.owner = node, .drop = drop},
                                .sends = {*send},
                                .count = 1,
                                .publisher_id = send->publisher_id,
                                .started_ms = node_wall_ms(node),
                                .index = index,
                                .receipt = receipt};
    shared_message_ref(send->shared);
    node->requests++;
    oracle_begins(node, send, index);
    if (!is_lost && mode != RECEIVER_AWAY) {
        receive(request, mode);
        return;
    }
    if (is_lost)
        oracle_sends(node, send);
    answer(request, is_lost ? ATTEMPT_TIMEOUT : ATTEMPT_CONNECT, 0, 2);
}
