/* The centre is set back or reinstalled, while the site restarts or changes its leader. What must
 * hold:
 *
 *   - a link sends again what it has delivered beyond the centre's last position, unless that is
 *     superseded;
 *   - it sends nothing that was erased or discarded.
 *
 * The first is not promised for a link that shares both its topics with another one, or whose target
 * has changed since its last delivery, or whose topic has messages from before its start. */
#include "link_internal.h"

#include <stdlib.h>

enum { REQUEST_MS = 150, NOTICE_MS = 5000 };

static void run_centre(struct link *link, uint64_t ms)
{
    world_run_until(&link->centre, link->centre.timeline.now_ms + ms);
}

/* A new centre takes the first requests of the old one. It may have to make a topic first. */
static void set_centre_back(struct link *link)
{
    struct sim_options options = link->centre.options;
    struct encoder taken = link->taken;
    struct dice *dice = &link->site.dice;
    size_t kept = dice_chance(dice, 250) ? 0 : dice_below(dice, taken.length / 4 + 1);
    node_crash(&link->centre.nodes[0]);
    node_join_wipe(&link->centre.nodes[0]); /* The new centre gets its directory. */
    world_close(&link->centre);
    options.nodes = 1;
    world_open(&link->centre, &options, link->site.result);
    world_heal(&link->centre);
    memset(link->stored, 0, sizeof link->stored);
    memset(link->last, 0, sizeof link->last);
    link->taken = (struct encoder){0};
    run_centre(link, NOTICE_MS);
    for (size_t i = 0; i < kept; i++)
        for (unsigned tries = 0; tries < 3 && link->taken.length <= 4 * i; tries++) {
            link_carry(link, link->requests[get_u32(taken.data + 4 * i) - 1], 0);
            run_centre(link, REQUEST_MS);
        }
    encoder_close(&taken);
    link->has_lost = true;
}

/* Restarts all nodes, or only the leader, or lets that hand over. */
static void replace_leader(struct world *site)
{
    enum { ALL, LEADER, HANDOVER };
    uint64_t way = dice_below(&site->dice, site->count > 1 ? 3 : 1);
    for (unsigned i = 0; i < site->count; i++) {
        struct node *node = &site->nodes[i];
        if (!node->up || (way != ALL && node->leading_term == 0))
            continue;
        if (way == HANDOVER) {
            node_begin_handover(node);
            node_turn(node);
        } else {
            node_crash(node);
            node_boot(node);
        }
    }
}

static bool is_in(const struct ledger *ledger, uint32_t id, uint64_t position,
                  enum model_state state)
{
    return ledger_has(ledger, id, position) &&
           !model_is_gone(ledger->model, model_id_at(ledger->model, position)) &&
           ledger_delivery(ledger, id, position).state == state;
}

static bool must_notice(const struct link *link, uint32_t id)
{
    const struct ledger *ledger = link->site.ledger;
    const struct ledger_publisher *publisher = &ledger->publishers[id];
    uint64_t last = ledger->position;
    while (last > 0 && !is_in(ledger, id, last, MODEL_DELIVERED))
        last--;
    for (uint64_t p = 1; p < publisher->start; p++)
        if (ledger->topic_of[p] == publisher->topic_id &&
            !model_is_gone(ledger->model, model_id_at(ledger->model, p)))
            return false;
    for (uint32_t other = 1; other <= PUBLISHERS_MAX; other++)
        if (other != id && link_is_publisher(&link->site, other) &&
            strcmp(link_topic_of(other), link_topic_of(id)) == 0 &&
            ledger->publishers[other].topic_id == publisher->topic_id)
            return false;
    for (uint32_t i = 1; i < publisher->version_count; i++)
        if (publisher->versions[i].index > link->sent_index[id][last] &&
            publisher->versions[i].target != publisher->versions[i - 1].target)
            return false;
    return true;
}

enum duty { FREE, MUST_SEND, MUST_KEEP };

static void find_duties(const struct link *link, uint32_t id, enum duty *duties)
{
    const struct ledger *ledger = link->site.ledger;
    unsigned kinds = ledger_options(&ledger->publishers[id], UINT64_MAX)->kinds;
    bool is_owed = must_notice(link, id);
    for (uint64_t p = ledger->position; p > 0; p--) {
        if (link->stored[id][p] != 0)
            is_owed = false;
        else if (ledger->erased_index[p] != 0 || is_in(ledger, id, p, MODEL_DISCARDED))
            duties[p] = MUST_KEEP;
        else if (is_owed && is_in(ledger, id, p, MODEL_DELIVERED) &&
                 (kinds >> ledger_message(ledger, p)->kind & 1u) != 0 &&
                 !ledger_may_be_superseded(ledger, id, p, ledger->index))
            duties[p] = MUST_SEND;
    }
}

static void check_duty(struct link *link, uint32_t id, uint64_t position, enum duty duty)
{
    bool is_stored = link->stored[id][position] != 0;
    if (duty == MUST_KEEP && is_stored)
        oracle_violate(&link->site, "link %u: position %lu was erased or discarded, and is sent",
                       id, (unsigned long)position);
    /* Retention may have removed it meanwhile. */
    if (duty == MUST_SEND && !is_stored && is_in(link->site.ledger, id, position, MODEL_DELIVERED))
        oracle_violate(&link->site, "link %u: the centre has lost position %lu for good", id,
                       (unsigned long)position);
}

void link_lose(struct link *link)
{
    enum duty(*duties)[POSITIONS_MAX + 1] = memory_new_zeroed(PUBLISHERS_MAX + 1, sizeof *duties);
    set_centre_back(link);
    for (uint32_t id = 1; id <= PUBLISHERS_MAX; id++)
        if (link_is_publisher(&link->site, id) && link->site.ledger->publishers[id].exists)
            find_duties(link, id, duties[id]);
    replace_leader(&link->site);
    link_run_both(link, NOTICE_MS);
    link_settle_both(link);
    for (uint32_t id = 1; id <= PUBLISHERS_MAX; id++)
        for (uint64_t position = 1; position <= POSITIONS_MAX; position++)
            check_duty(link, id, position, duties[id][position]);
    free(duties);
}
