/* The invariants of requests: who may send what, and when. */
#include "oracle.h"

#include "oracle_stop.h"
#include "trace.h"
#include "world.h"

enum {
    AT_ONCE_MS = 10,  /* A request may go out this long after it got its token. */
    LATE_MS = 1000,   /* A scheduled message may be this late, by the contract. */
    HEALED_MS = 8000, /* A cluster may take this long to deliver again. */
};

/* ---- Pauses, Retry-After, rates ---- */

/* Checks against the log, as far as this node has applied it. */
void oracle_dispatches(struct node *node, uint32_t id)
{
    struct world *world = node->world;
    const struct ledger_publisher *publisher = &world->ledger->publishers[id];
    uint64_t seen = catalog_applied_index(node->catalog);
    if (!publisher->exists && publisher->stopped_index <= seen)
        oracle_violate(world, "node %u sends to publisher %u, which is deleted", node->id, id);
    if (publisher->exists && publisher->paused && publisher->stopped_index <= seen)
        oracle_violate(world, "node %u sends to publisher %u in a pause", node->id, id);
    /* A leader knows its own holds better than the log does. */
    if (publisher->held_term < node->leading_term && publisher->held_until_ms > node_wall_ms(node))
        oracle_violate(world,
                       "node %u sends to publisher %u, which is held by "
                       "Retry-After",
                       node->id, id);
}

static struct requests *wire_of(struct node *node, const struct delivery_send *send)
{
    struct world *world = node->world;
    struct requests *wire = &world->oracle.wires[send->publisher_id];
    uint64_t process = node->boot * SIM_NODES + node->number + 1;
    const struct options_version *options_version = ledger_options(
        &world->ledger->publishers[send->publisher_id], catalog_applied_index(node->catalog));
    if (wire->process != process || wire->epoch != send->epoch ||
        wire->options_version != options_version)
        *wire = (struct requests){
            .process = process, .epoch = send->epoch, .options_version = options_version};
    uint64_t stopped_index = world->ledger->publishers[send->publisher_id].stopped_index;
    if (wire->stopped_index != stopped_index &&
        stopped_index <= catalog_applied_index(node->catalog)) {
        wire->stopped_index = stopped_index;
        wire->held_until_ms = 0;
    }
    return wire;
}

/* No interval may exceed the rate, plus a burst of a twentieth of a second. */
static void check_rate(struct world *world, struct requests *wire, uint32_t id, uint64_t now_ms)
{
    uint64_t rate = wire->options_version->rate;
    uint64_t burst = rate / 20 == 0 ? 1 : rate / 20;
    wire->begun_ms[wire->count++ % WIRE_KEPT] = now_ms;
    if (rate == 0)
        return;
    for (uint64_t i = wire->count > WIRE_KEPT ? wire->count - WIRE_KEPT : 0; i < wire->count; i++) {
        uint64_t passed_ms = now_ms - wire->begun_ms[i % WIRE_KEPT] + AT_ONCE_MS;
        uint64_t sent = wire->count - i;
        if (sent > burst && (sent - burst) * 1000 > passed_ms * rate)
            oracle_violate(world,
                           "publisher %u gets %lu requests in %lu ms, at a "
                           "rate of %lu",
                           id, (unsigned long)sent, (unsigned long)passed_ms, (unsigned long)rate);
    }
}

void oracle_begins(struct node *node, const struct delivery_send *send, uint64_t sent_index)
{
    const struct ledger_publisher *publisher = &node->world->ledger->publishers[send->publisher_id];
    struct requests *wire = wire_of(node, send);
    uint64_t now_ms = node_wall_ms(node);
    if (ledger_options(publisher, sent_index)->target != wire->options_version->target)
        oracle_violate(node->world, "a request to publisher %u goes to its old target",
                       send->publisher_id);
    oracle_dispatches(node, send->publisher_id);
    check_rate(node->world, wire, send->publisher_id, now_ms);
    if (now_ms < wire->held_until_ms)
        oracle_violate(node->world, "publisher %u sent Retry-After until %lu", send->publisher_id,
                       (unsigned long)wire->held_until_ms);
}

void oracle_held(struct node *node, const struct delivery_send *send, uint64_t sent_index,
                 uint64_t until_ms)
{
    struct requests *wire = wire_of(node, send);
    const struct ledger_publisher *publisher = &node->world->ledger->publishers[send->publisher_id];
    bool moved = ledger_options(publisher, sent_index)->target != wire->options_version->target;
    /* A message that is refused again and again while others arrive waits alone. */
    bool alone =
        ledger_delivery(node->world->ledger, send->publisher_id, send->shared->position).holds >= 2;
    if (!moved && !alone && send->epoch == node->epoch && until_ms > wire->held_until_ms)
        wire->held_until_ms = until_ms;
    node->world->result->totals.held++;
}

/* ---- Requests ---- */

static void check_leader(struct node *node, uint32_t id, uint64_t position)
{
    struct world *world = node->world;
    const struct ledger *ledger = world->ledger;
    if (node->leading_term < world->oracle.elected_term)
        oracle_violate(world,
                       "node %u sends publisher %u position %lu in term %lu, "
                       "when another was elected in term %lu",
                       node->id, id, (unsigned long)position, (unsigned long)node->leading_term,
                       (unsigned long)world->oracle.elected_term);
    if (ledger->takeover_term != node->leading_term ||
        catalog_applied_index(node->catalog) < ledger->takeover_index)
        oracle_violate(world, "node %u sends before its takeover is applied", node->id);
}

/* A leader may repeat a request once per grant after a stale connection, and a batch in halves. */
static void check_repeats(struct node *node, uint32_t id, uint64_t position)
{
    struct track *track = &node->world->ledger->tracks[id][position];
    if (track->repeated_index == track->opened_index && track->repeated_term == node->leading_term)
        oracle_violate(node->world, "publisher %u: position %lu is sent over and over", id,
                       (unsigned long)position);
    track->repeated_index = track->opened_index;
    track->repeated_term = node->leading_term;
}

/* Returns whether the ordering has not become weaker since the message was opened. */
static bool keeps_order(const struct ledger_publisher *publisher, const struct track *track)
{
    return publisher->exists && track->batch_first != 0 &&
           ledger_lasting_order(publisher, track->batch_index) >= track->order;
}

static void check_batch_order(struct world *world, const struct delivery_send *sends, uint32_t at)
{
    const struct ledger *ledger = world->ledger;
    uint32_t id = sends[at].publisher_id;
    uint64_t position = sends[at].shared->position;
    const struct track *track = &ledger->tracks[id][position];
    if (!keeps_order(&ledger->publishers[id], track))
        return;
    for (uint64_t p = track->batch_first; p < position; p++) {
        if (ledger->tracks[id][p].batch_first != track->batch_first)
            continue;
        enum model_state state = ledger_delivery(ledger, id, p).state;
        bool goes_first = false;
        for (uint32_t i = 0; i < at; i++)
            goes_first |= sends[i].shared->position == p;
        if (!goes_first && (state == MODEL_OPEN || state == MODEL_WAITING))
            oracle_violate(world, "publisher %u: position %lu overtakes %lu of its batch", id,
                           (unsigned long)position, (unsigned long)p);
    }
}

void oracle_batch(struct world *world, const struct delivery_send *sends, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        check_batch_order(world, sends, i);
    world->result->totals.batched += count - 1;
}

/* Only an operator can have a message sent that the filter excludes by now. */
static void check_filter(struct node *node, uint32_t id, uint64_t position)
{
    const struct ledger *ledger = node->world->ledger;
    unsigned kinds =
        ledger_options(&ledger->publishers[id], catalog_applied_index(node->catalog))->kinds;
    if ((kinds >> ledger_message(ledger, position)->kind & 1u) == 0 &&
        !ledger->tracks[id][position].asked)
        oracle_violate(node->world,
                       "publisher %u: position %lu is sent, and the filter excludes it", id,
                       (unsigned long)position);
}

/* No request begins while an earlier message of its URL is unsettled, unless a user has sent that one
 * again. A request that is repeated at once has begun before. */
static void check_url(struct node *node, uint32_t id, const struct delivery_send *send)
{
    const struct ledger *ledger = node->world->ledger;
    uint64_t position = send->shared->position;
    if (!ledger_options(&ledger->publishers[id], catalog_applied_index(node->catalog))->by_url ||
        send->fresh)
        return;
    for (uint64_t p = 1; p < position; p++) {
        enum model_state state = ledger_delivery(ledger, id, p).state;
        if ((state == MODEL_OPEN || state == MODEL_WAITING) && !ledger->tracks[id][p].asked &&
            ledger_message(ledger, p)->kind == ledger_message(ledger, position)->kind)
            oracle_violate(node->world, "publisher %u: position %lu overtakes %lu at its URL", id,
                           (unsigned long)position, (unsigned long)p);
    }
}

void oracle_sends(struct node *node, const struct delivery_send *send)
{
    struct world *world = node->world;
    struct ledger *ledger = world->ledger;
    uint32_t id = send->publisher_id;
    uint64_t position = send->shared->position;
    const struct ledger_publisher *publisher = &ledger->publishers[id];
    struct track *track = &ledger->tracks[id][position];
    struct model_delivery told = ledger_delivery(ledger, id, position);
    trace(world, TRACE_SEND, node->id, id, position, send->doubt);
    check_leader(node, id, position);
    oracle_stop_sends(node, send);
    if (ledger->erased_index[position] != 0)
        return; /* The node has yet to apply the erasure. */
    if (publisher->exists) {
        check_filter(node, id, position);
        check_url(node, id, send);
    }
    if (publisher->exists && !track->open)
        oracle_violate(world, "publisher %u: position %lu is sent and not open", id,
                       (unsigned long)position);
    if (track->opened_index > catalog_applied_index(node->catalog))
        oracle_violate(world,
                       "publisher %u: position %lu is sent before its "
                       "grant is applied",
                       id, (unsigned long)position);
    if ((track->undecided || track->doubtful) && !send->doubt)
        oracle_violate(world,
                       "publisher %u: position %lu is sent again, "
                       "unmarked",
                       id, (unsigned long)position);
    if (send->fresh && !track->was_batched)
        check_repeats(node, id, position);
    if (publisher->exists && send->doubt != (told.doubt || send->fresh))
        oracle_violate(world,
                       "publisher %u: position %lu is sent %s, the log "
                       "says otherwise",
                       id, (unsigned long)position, send->doubt ? "marked" : "unmarked");
    if (publisher->exists && send->replay_id != told.replay_id)
        oracle_violate(world,
                       "publisher %u: position %lu is sent for replay %u, not "
                       "for %u",
                       id, (unsigned long)position, send->replay_id, told.replay_id);
    /* This attempt ends what the log does not know: its outcome tells the next leader as much. */
    track->doubtful |= track->undecided && !send->fresh;
    track->undecided = true;
    track->sent++;
    world->result->totals.attempts++;
    world->result->totals.marked += send->doubt;
    world->result->totals.replays_sent += send->replay_id != 0;
}

void oracle_taken(struct world *world, uint32_t publisher_id, uint64_t position, bool marked)
{
    struct track *track = &world->ledger->tracks[publisher_id][position];
    trace(world, TRACE_TAKEN, publisher_id, position, ++track->taken, marked);
    world->result->totals.duplicates += track->taken > 1 && marked;
}

void oracle_reaches(struct world *world, uint32_t publisher_id, uint64_t position, bool marked)
{
    const struct ledger_publisher *publisher = &world->ledger->publishers[publisher_id];
    struct track *track = &world->ledger->tracks[publisher_id][position];
    if (++track->reached > 1 && !marked)
        oracle_violate(world,
                       "publisher %u: position %lu reaches its receiver once "
                       "more, unmarked",
                       publisher_id, (unsigned long)position);
    if (track->reached > 1 + track->unstopped && publisher->versions[0].guarantee == AT_MOST_ONCE)
        oracle_violate(world,
                       "publisher %u: position %lu reaches its receiver once "
                       "more, and nobody has decided so",
                       publisher_id, (unsigned long)position);
}

/* ---- Schedules ---- */

/* Returns the wall clock that is furthest ahead. */
static uint64_t latest_wall_ms(const struct world *world)
{
    uint64_t latest = 0;
    for (unsigned i = 0; i < world->count; i++)
        if (node_wall_ms(&world->nodes[i]) > latest)
            latest = node_wall_ms(&world->nodes[i]);
    return latest;
}

void oracle_released(struct world *world, uint64_t position)
{
    uint64_t due_ms = ledger_message(world->ledger, position)->schedule_ms;
    world->result->totals.released++;
    if (due_ms > latest_wall_ms(world))
        oracle_violate(world, "position %lu is released %lu ms early", (unsigned long)position,
                       (unsigned long)(due_ms - latest_wall_ms(world)));
}

/* Uses the clock that is furthest behind, and allows for one round of the log. */
void oracle_check_schedules(struct world *world)
{
    uint64_t now_ms = world->timeline.now_ms;
    uint64_t earliest = UINT64_MAX;
    for (unsigned i = 0; i < world->count; i++)
        if (node_wall_ms(&world->nodes[i]) < earliest)
            earliest = node_wall_ms(&world->nodes[i]);
    if (now_ms < world->quiet_ms + HEALED_MS)
        return;
    uint64_t id = model_scheduled(world->ledger->model, earliest - LATE_MS);
    if (id != 0)
        oracle_violate(world, "message %lu is overdue", (unsigned long)id);
}
