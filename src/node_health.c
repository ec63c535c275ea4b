/* Handles damage to this node's state that is found while it runs. The node asks to be removed
 * (rebuild.h), also after a restart. It continues until the others can do without it
 * (membership.h): damaged records are refused when they are read, and the rest is needed. */
#include "node_internal.h"

#include "base/clock.h"
#include "base/logger.h"
#include "src/state/state_check.h"

#include <inttypes.h>
#include <stdio.h>

enum { GIVE_WAY_EVERY_MS = 60000 };

/* Lists the ids of all voters, and returns their number. */
static uint32_t find_voters(const struct node *node, uint32_t voters[PEERS_MAX])
{
    struct cluster_member members[PEERS_MAX];
    uint32_t count = 0;
    unsigned all = cluster_members(node->cluster, members, PEERS_MAX);
    for (unsigned i = 0; i < all; i++)
        if (members[i].voter)
            voters[count++] = members[i].node_id;
    return count;
}

/* Saves the damage in DIR/damage. A single node has nobody to ask, and skips that. */
static void write_down(const struct node *node)
{
    struct address_file file = {0};
    struct error error = {0};
    snprintf(file.reason, sizeof file.reason, "%s", node->damage);
    if (node_has_others(node) &&
        address_file_write(&node->dir, ADDRESS_FILE_DAMAGE, &file, &error) != 0)
        LOG_WARN("store", "the damage cannot be recorded", FIELD_TEXT("error", error.text));
}

void node_damaged(struct node *node, const char *reason)
{
    if (node->damage[0] != '\0')
        return;
    snprintf(node->damage, sizeof node->damage, "%s", reason);
    write_down(node);
    LOG_ERROR("store",
              "this node's state is damaged; it is rebuilt once a majority of the voters is up "
              "without it",
              FIELD_TEXT("reason", reason));
}

/* Versions may differ in what they store. */
static bool is_comparable(const struct peer_report *report)
{
    return peer_report_is_fresh(report, clock_ms()) &&
           strcmp(report->version, POSTOFFICE_VERSION) == 0;
}

static void compare_state(struct node *node, const uint32_t *voters, uint32_t count)
{
    const struct state_marks *others[PEERS_MAX];
    uint32_t known = 0;
    uint64_t index = 0;
    bool votes = false;
    char reason[160];
    for (uint32_t i = 0; i < count; i++) {
        const struct peer_report *report = peers_find(gateway_peers(node->gateway), voters[i]);
        if (voters[i] == node->settings->node_id)
            votes = true;
        else if (is_comparable(report))
            others[known++] = &report->marks;
    }
    struct writer_statistics own = writer_statistics(node->writer);
    enum state_verdict verdict = state_check(&own.marks, votes, others, known, count, &index);
    snprintf(reason, sizeof reason,
             "at entry %" PRIu64 " a majority of the voters has another state", index);
    if (verdict == STATE_WRONG)
        node_damaged(node, reason);
    if (verdict == STATE_DISPUTED && !node->disputed)
        LOG_ERROR("store",
                  "this node's state differs from that of other members, and no majority says "
                  "which one is right",
                  FIELD_U64("entry", index));
    node->disputed = verdict == STATE_DISPUTED;
}

/* A leader steps down first: it can neither be removed nor send a sound snapshot. It does so as
 * soon as it is elected, because its first entry may need a member that waits for a snapshot. But
 * all may be damaged and one must lead, so it does not repeat that at once. */
static void ask_to_leave(struct node *node)
{
    uint64_t now = clock_ms();
    cluster_set_damaged(node->cluster);
    if (cluster_status(node->cluster).role != CLUSTER_LEADER ||
        (node->gave_way_ms != 0 && now - node->gave_way_ms < GIVE_WAY_EVERY_MS))
        return;
    node->gave_way_ms = now;
    (void)handover_start(node->handover, 0, true, NULL, NULL);
}

void node_heal(struct node *node)
{
    uint32_t voters[PEERS_MAX];
    if (node->damage[0] != '\0')
        ask_to_leave(node);
    else
        compare_state(node, voters, find_voters(node, voters));
}

void node_on_scrubbed(void *context, const struct error *error)
{
    node_damaged(context, error->text);
}
