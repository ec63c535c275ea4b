/* The invariants after all faults have ended. */
#include "oracle.h"

#include "base/memory.h"
#include "members.h"
#include "storage/query/query.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    PAGE = 500,
    PAGE_BYTES = 1 << 20,
    LATE_MS = 3000, /* Clocks differ, and retention has its pauses. */
};

/* ---- Settled ---- */

/* Returns whether it is delivered, or otherwise settled without waiting for an operator. */
static bool is_settled(const struct track *track, struct model_delivery told)
{
    switch (told.state) {
    case MODEL_DELIVERED:
        return track->taken > 0;
    case MODEL_FILTERED:
    case MODEL_DEAD:
    case MODEL_DISCARDED:
        return true;
    default:
        return false;
    }
}

static bool all_settled(const struct world *world, char *text, size_t size)
{
    const struct ledger *ledger = world->ledger;
    for (uint32_t id = 1; id <= ledger->publisher_count; id++)
        for (uint64_t p = 1; p <= ledger->position; p++) {
            const struct track *track = &ledger->tracks[id][p];
            struct model_delivery told = ledger_delivery(ledger, id, p);
            if (!ledger_has(ledger, id, p) || is_settled(track, told))
                continue;
            snprintf(text, size,
                     "publisher %u: position %lu is not settled (state %d, "
                     "open %u, sent %u, taken %u)",
                     id, (unsigned long)p, told.state, track->open, track->sent, track->taken);
            return false;
        }
    return true;
}

bool oracle_is_settled(struct world *world, char *text, size_t size)
{
    const struct ledger *ledger = world->ledger;
    if (!clients_are_done(world, text, size) || !members_are_settled(world, text, size))
        return false;
    for (unsigned i = 0; i < world->count; i++) {
        const struct node *node = &world->nodes[i];
        if (node->gone || node->away)
            continue;
        if (node->store == NULL || store_applied_index(node->store) < ledger->index) {
            snprintf(text, size, "node %u is behind entry %lu", node->id,
                     (unsigned long)ledger->index);
            return false;
        }
    }
    uint64_t scheduled = model_scheduled(ledger->model, UINT64_MAX);
    uint32_t replay = model_running_replay(ledger->model);
    uint64_t expired = model_expired(ledger->model, LATE_MS);
    if (scheduled != 0)
        snprintf(text, size, "message %lu has no position yet", (unsigned long)scheduled);
    else if (replay != 0)
        snprintf(text, size, "replay %u is not done", replay);
    else if (expired != 0)
        snprintf(text, size, "message %lu is kept for too long", (unsigned long)expired);
    else if (!ledger_is_purged(ledger))
        snprintf(text, size, "something is left of what was deleted");
    else if (all_settled(world, text, size) && secrets_are_settled(world, text, size)) {
        ledger_check_latest(world);
        return true;
    }
    return false;
}

static void print_unsettled(const struct ledger *ledger, uint32_t id)
{
    const struct options_version *options_version =
        ledger_options(&ledger->publishers[id], UINT64_MAX);
    printf("publisher %u, ordering %d, on_poison %d:", id, options_version->ordering,
           options_version->on_poison);
    for (uint64_t p = 1; p <= ledger->position; p++) {
        struct model_delivery told = ledger_delivery(ledger, id, p);
        if (!ledger_has(ledger, id, p) || is_settled(&ledger->tracks[id][p], told))
            continue;
        printf(" %lu state %d%s key %u replay %u;", (unsigned long)p, told.state,
               told.ordered ? " ordered" : "", ledger_message(ledger, p)->key, told.replay_id);
    }
    printf("\n");
}

void oracle_gave_up(struct world *world, const char *text)
{
    oracle_violate(world, "no progress: %s", text);
    for (uint32_t id = 1; world->options.trace && id <= world->ledger->publisher_count; id++)
        print_unsettled(world->ledger, id);
}

/* ---- What each store holds ---- */

void oracle_compare(struct node *node, bool deep)
{
    struct world *world = node->world;
    struct error error = {0};
    struct view *view = NULL;
    char text[200];
    if (world_is_red(world) || node->damage != DAMAGE_NONE ||
        store_committed_index(node->store) != world->ledger->index)
        return;
    world->result->totals.comparisons++;
    if (view_begin(node->store, &view, &error) != 0)
        oracle_violate(world, "node %u: %s", node->id, error.text);
    else if (!model_equals(world->ledger->model, view, deep, &world->dice.state, text, sizeof text))
        oracle_violate(world, "node %u: %s", node->id, text);
    view_end(view);
}

/* Records each token's position in this store. */
static void read_topic(struct node *node, struct view *view, uint32_t topic_id, uint32_t *found)
{
    struct world *world = node->world;
    struct error error = {0};
    uint64_t from = 1;
    uint32_t count = PAGE;
    while (count == PAGE && !world_is_red(world)) {
        struct arena arena = {0};
        struct feed_item *items;
        if (query_feed(view, topic_id, from, PAGE, PAGE_BYTES, &arena, &items, &count, &error) !=
            0) {
            oracle_violate(world, "node %u: %s", node->id, error.text);
            count = 0;
        }
        for (uint32_t i = 0; i < count; i++) {
            uint64_t token = token_of_payload(items[i].message.payload);
            if (token >= TOKENS_MAX || world->ledger->token_at[items[i].position] != token)
                oracle_violate(world,
                               "node %u: position %lu holds something "
                               "else",
                               node->id, (unsigned long)items[i].position);
            else
                found[token]++;
            from = items[i].position + 1;
        }
        arena_close(&arena);
    }
}

static void check_store(struct node *node)
{
    struct world *world = node->world;
    struct ledger *ledger = world->ledger;
    struct error error = {0};
    struct view *view = NULL;
    uint32_t *found = memory_new_zeroed(TOKENS_MAX, sizeof *found);
    char text[200];
    node_store_settle(node);
    if (view_begin(node->store, &view, &error) != 0)
        oracle_violate(world, "node %u: %s", node->id, error.text);
    for (uint32_t id = 1; id <= ledger->topic_count; id++)
        if (ledger->topics[id].exists)
            read_topic(node, view, id, found);
    if (!model_nothing_left(ledger->model, view, text, sizeof text))
        oracle_violate(world, "node %u: %s", node->id, text);
    view_end(view);
    for (uint64_t token = 0; token < TOKENS_MAX; token++) {
        const struct ledger_token *known = &ledger->tokens[token];
        if (known->acknowledged && found[token] == 0 && known->gone == 0)
            oracle_violate(world,
                           "node %u has lost token %lu, which was "
                           "acknowledged",
                           node->id, (unsigned long)token);
        if (found[token] != known->stored - known->gone)
            oracle_violate(world, "node %u has token %lu %u times, not %u", node->id,
                           (unsigned long)token, found[token], known->stored - known->gone);
    }
    free(found);
    oracle_compare(node, true);
}

void oracle_end(struct world *world)
{
    for (unsigned i = 0; i < world->count && !world_is_red(world); i++)
        if (!world->nodes[i].gone && !world->nodes[i].away)
            check_store(&world->nodes[i]);
}
