/* Checks publishers with collapse_seconds: only a message with a successor is skipped, only the latest
 * of a key follows a pause, and a round sends each key that it has skipped.
 *
 * The order is checked as for any publisher, and the counts by the naive model. */
#include "ledger_internal.h"

/* The later message may have been removed since. */
static bool is_later_of_key(const struct ledger *ledger, uint32_t id, uint64_t position,
                            uint64_t later, unsigned kinds)
{
    uint8_t key = ledger_message(ledger, position)->key;
    const struct ledger_token *token = &ledger->tokens[ledger->token_at[later]];
    bool was_in_topic = ledger->removed_index[later] != 0 &&
                        token->stored_topic_id == ledger->publishers[id].topic_id;
    return key != 0 && (ledger_has(ledger, id, later) || was_in_topic) &&
           token->message_spec.key == key &&
           (kinds >> ledger_message(ledger, later)->kind & 1u) != 0;
}

/* Returns whether a later message up to `upto` is certain to supersede this one. */
static bool has_successor(const struct ledger *ledger, uint32_t id, uint64_t position,
                          uint64_t upto, unsigned kinds)
{
    for (uint64_t later = position + 1; later <= upto; later++) {
        struct model_delivery told = ledger_delivery(ledger, id, later);
        if (is_later_of_key(ledger, id, position, later, kinds) && told.state == MODEL_UNSEEN &&
            !told.cancelled && !model_is_gone(ledger->model, model_id_at(ledger->model, later)))
            return true;
    }
    return false;
}

bool ledger_may_be_superseded(const struct ledger *ledger, uint32_t id, uint64_t position,
                              uint64_t seen)
{
    const struct options_version *then = ledger_options(&ledger->publishers[id], seen);
    uint64_t seen_ms = ledger->entries[seen].clock_ms;
    for (uint64_t later = position + 1; then->collapses && later <= ledger->position; later++) {
        struct model_delivery told = ledger_delivery(ledger, id, later);
        bool was_removed =
            ledger->removed_index[later] != 0 && ledger->removed_index[later] <= seen;
        bool was_discarded = told.state == MODEL_DISCARDED && told.since_ms < seen_ms;
        if (is_later_of_key(ledger, id, position, later, then->kinds) && !was_removed &&
            !was_discarded)
            return true;
    }
    return false;
}

/* The ledger does not know what the leader had seen when it read the retry. */
void ledger_check_skipped_retry(struct world *world, uint32_t id, uint64_t position)
{
    const struct ledger *ledger = world->ledger;
    const struct ledger_publisher *publisher = &ledger->publishers[id];
    uint8_t kind = ledger_message(ledger, position)->kind;
    if (ledger_delivery(ledger, id, position).replay_id != 0)
        oracle_violate(world, "publisher %u: position %lu is replayed, and skipped", id,
                       (unsigned long)position);
    for (uint32_t i = 0; i < publisher->version_count; i++)
        if ((publisher->versions[i].kinds >> kind & 1u) == 0)
            return;
    world->result->totals.superseded++;
    for (uint32_t i = 0; i < publisher->version_count; i++)
        if (ledger_may_be_superseded(ledger, id, position, publisher->versions[i].index))
            return;
    oracle_violate(world, "publisher %u: the retry of position %lu is skipped without a successor",
                   id, (unsigned long)position);
}

/* Messages that arrived during one pause are in one round. */
static void check_sent(struct world *world, uint32_t id, uint64_t position, uint64_t seen)
{
    const struct ledger_publisher *publisher = &world->ledger->publishers[id];
    const struct options_version *then = ledger_options(publisher, seen);
    if (publisher->paused_index != 0 && position >= publisher->paused_from &&
        has_successor(world->ledger, id, position, publisher->paused_upto, then->kinds))
        oracle_violate(world, "publisher %u: position %lu is sent after a pause, and is superseded",
                       id, (unsigned long)position);
}

/* A round that skips a message has a later one of its key, and so cannot starve that key. */
static void check_skipped(struct world *world, uint32_t id, uint64_t position, uint64_t seen)
{
    const struct ledger *ledger = world->ledger;
    unsigned kinds = ledger_options(&ledger->publishers[id], seen)->kinds;
    world->result->totals.superseded++;
    if (!ledger_may_be_superseded(ledger, id, position, seen))
        oracle_violate(world, "publisher %u: position %lu is skipped without a successor", id,
                       (unsigned long)position);
    for (uint64_t later = position + 1; later <= track_of(world, id, position)->round_upto; later++)
        if (is_later_of_key(ledger, id, position, later, kinds))
            return;
    oracle_violate(world, "publisher %u: a round sends nothing of the key of position %lu", id,
                   (unsigned long)position);
}

void ledger_check_collapsed(struct world *world, uint32_t id, uint64_t position, uint64_t seen)
{
    enum model_state state = ledger_delivery(world->ledger, id, position).state;
    if (state == MODEL_FILTERED)
        check_skipped(world, id, position, seen);
    else if (state == MODEL_OPEN)
        check_sent(world, id, position, seen);
}

void ledger_record_round(struct ledger *ledger, uint32_t id, uint64_t from, uint64_t upto)
{
    for (uint64_t position = from; position <= upto; position++) {
        struct track *track = &ledger->tracks[id][position];
        track->round_upto = upto > track->round_upto ? upto : track->round_upto;
    }
}
