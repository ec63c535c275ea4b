/* The invariants of membership changes: who submits them, how much one changes, and for whom. */
#include "oracle.h"

#include "raft/core/replica_core.h"
#include "trace.h"
#include "world.h"

static const struct raft_server *find_server(const struct raft_configuration *configuration,
                                             uint64_t id)
{
    for (unsigned i = 0; i < configuration->n; i++)
        if (configuration->servers[i].id == id)
            return &configuration->servers[i];
    return NULL;
}

static bool votes(const struct raft_server *server)
{
    return server != NULL && server->role == RAFT_VOTER;
}

/* A new voter must have all entries before the one that promotes it. But a later leader may have
 * truncated entries that it had acknowledged to this one, which then cannot commit the promotion. */
static void check_promoted(struct node *node, uint64_t raft_id, uint64_t index)
{
    const struct node *promoted = world_machine(node->world, raft_id);
    uint64_t term = replica_status(node->replica).term;
    if (node->world->oracle.elected_term > term && promoted->disk.term > term)
        return;
    if (promoted->disk.raft_id == raft_id && promoted->disk.durable.last < index - 1)
        oracle_violate(node->world,
                       "node %u makes node %u a voter, which has %lu of %lu "
                       "entries",
                       node->id, promoted->id, (unsigned long)promoted->disk.durable.last,
                       (unsigned long)index - 1);
}

/* The operator must have asked for it, or the member must have lost its data. */
static void check_removed(struct node *node, uint64_t raft_id)
{
    struct world *world = node->world;
    const struct node *removed = world_machine(world, raft_id);
    if (removed->disk.raft_id == raft_id && !removed->gone && !removed->away &&
        world->leaving != removed->id && !removed->asks_to_leave)
        oracle_violate(world,
                       "node %u removes node %u, which has its state and was "
                       "to stay",
                       node->id, removed->id);
}

/* Counts the voters of `one` that are not voters of the other. */
static unsigned compare(struct node *node, const struct raft_configuration *one,
                        const struct raft_configuration *other, uint64_t index)
{
    unsigned differ = 0;
    for (unsigned i = 0; i < one->n; i++) {
        const struct raft_server *server = &one->servers[i];
        const struct raft_server *there = find_server(other, server->id);
        differ += votes(server) && !votes(there);
        if (index == 0 && there == NULL)
            check_removed(node, server->id);
        if (index != 0 && votes(server) && !votes(there))
            check_promoted(node, server->id, index);
    }
    return differ;
}

static void check_nodes(struct node *node, const struct raft_configuration *configuration)
{
    for (unsigned i = 0; i < configuration->n; i++)
        for (unsigned k = 0; k < i; k++)
            if ((configuration->servers[i].id & 0xffff) == (configuration->servers[k].id & 0xffff))
                oracle_violate(node->world, "two incarnations of node %u are members",
                               (unsigned)(configuration->servers[i].id & 0xffff));
}

void oracle_changes(struct node *node, const struct entry *entry)
{
    struct replica *replica = node->replica;
    const struct replica_change *before = replica_change_at(replica, entry->index - 1);
    const struct replica_change change = {.index = entry->index, .bytes = entry->buffer};
    struct raft_configuration old;
    struct raft_configuration new;
    uint64_t commit = replica_status(replica).commit_index;
    if (replica_status(replica).state != RAFT_LEADER || before == NULL ||
        entry->term != replica_status(replica).term)
        return;
    if (replica_term_of(replica, commit) != entry->term)
        oracle_violate(node->world,
                       "node %u changes the members before an entry of its own "
                       "is committed",
                       node->id);
    if (replica_decode_change(before, &old) != 0 || replica_decode_change(&change, &new) != 0) {
        oracle_violate(node->world, "node %u writes no configuration", node->id);
        return;
    }
    for (unsigned i = 0; i < new.n; i++)
        trace(node->world, TRACE_CHANGE, entry->index, new.servers[i].id & 0xffff,
              new.servers[i].id >> 16, (uint64_t) new.servers[i].role);
    check_nodes(node, &new);
    if (compare(node, &old, &new, 0) + compare(node, &new, &old, entry->index) > 1)
        oracle_violate(node->world, "node %u changes two voters at once", node->id);
    raft_configuration_close(&old);
    raft_configuration_close(&new);
}

/* ---- Snapshots ---- */

void oracle_snapshot(struct node *node, const struct copy_head *head)
{
    const struct ledger_entry *known = ledger_entry(node->world->ledger, head->applied);
    if (known->hash_known &&
        (known->hash.low != head->hash.low || known->hash.high != head->hash.high))
        oracle_violate(node->world, "node %u gets another state as of entry %lu", node->id,
                       (unsigned long)head->applied);
}

/* Acknowledged entries must stay, unless the cluster never committed them. */
void oracle_rebases(struct node *node, const struct log_base *base)
{
    const struct entry_array *entry_array = &node->disk.durable;
    const struct entry *own = entry_array_at(entry_array, base->index);
    if (own != NULL && own->term == base->term && entry_array->last > base->index)
        oracle_violate(node->world,
                       "node %u forgets entries %lu to %lu, which it has "
                       "acknowledged",
                       node->id, (unsigned long)base->index + 1, (unsigned long)entry_array->last);
}

void oracle_told_removed(struct node *node)
{
    struct world *world = node->world;
    if (world->leaving != node->id)
        oracle_violate(world, "node %u is told that it is not a member", node->id);
}
