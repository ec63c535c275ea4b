#include "short_hosts.h"

#include "storage/model/feature_level.h"
#include "world.h"

static uint64_t host_of(uint32_t publisher_id)
{
    return publisher_id % 2 == 0 ? publisher_id + 1 : 0;
}

uint64_t short_hosts_report(uint32_t publisher_id, const struct attempt *attempt)
{
    return attempt->class == ATTEMPT_OK ? host_of(publisher_id) : 0;
}

static bool delivers(const struct command_outcomes *outcomes)
{
    for (uint32_t i = 0; i < outcomes->count; i++)
        if (outcomes->outcomes[i].state == DELIVERY_DELIVERED)
            return true;
    return false;
}

/* A success at a former target says nothing about the present one. */
static bool has_kept_its_target(const struct ledger_publisher *publisher)
{
    for (uint32_t i = 1; i < publisher->version_count; i++)
        if (publisher->versions[i].target != publisher->versions[0].target)
            return false;
    return true;
}

static void check_outcomes(struct node *node, const struct command_outcomes *outcomes)
{
    uint32_t id = outcomes->publisher_id;
    const struct catalog_publisher *known = catalog_publisher(node->catalog, id);
    if (catalog_identity(node->catalog)->level < FEATURE_LEVEL_SHORT_HOST) {
        if (outcomes->short_host != 0)
            oracle_violate(node->world, "node %u proposes a short host before its level", node->id);
    } else if (known != NULL && known->publisher.options.type != PUBLISHER_LINK &&
               delivers(outcomes) && has_kept_its_target(&node->world->ledger->publishers[id]) &&
               outcomes->short_host != host_of(id)) {
        oracle_violate(node->world, "publisher %u: a delivery lacks its short host", id);
    }
}

void short_hosts_check_proposal(struct node *node, const struct command *command)
{
    struct arena arena = {};
    struct command_outcomes outcomes;
    if (command->type == COMMAND_OUTCOMES &&
        command_outcomes_decode(command->body, &arena, &outcomes) == 0)
        check_outcomes(node, &outcomes);
    arena_close(&arena);
}

void short_hosts_record(struct world *world, const struct command_outcomes *outcomes,
                        uint64_t index)
{
    struct ledger_publisher *publisher = &world->ledger->publishers[outcomes->publisher_id];
    if (publisher->short_index == 0 && outcomes->short_host != 0 && delivers(outcomes))
        publisher->short_index = index;
}

void short_hosts_check_request(struct node *node, const struct delivery_send *send)
{
    uint32_t id = send->publisher_id;
    uint64_t since = node->world->ledger->publishers[id].short_index;
    if (since != 0 && since <= catalog_applied_index(node->catalog) &&
        send->short_host != host_of(id))
        oracle_violate(node->world, "node %u may send publisher %u's request to the public host",
                       node->id, id);
}
