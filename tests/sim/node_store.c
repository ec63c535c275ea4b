/* The store of a node: entries are applied in order and a little later than they are committed; a
 * commit makes them visible to readers, and is what a crash leaves: the rest is applied again from
 * the log. */
#include "node.h"

#include "base/memory.h"
#include "node_reads.h"
#include "trace.h"
#include "world.h"

#include <stdlib.h>

enum {
    MAP_BYTES = 16 << 20,
    COMMIT_MS = 200,    /* At most, after an entry was applied. */
    COMMIT_SOON_MS = 8, /* When a reader waits. */
    SYNC_MS = 30,
    APPLY_SLOW_MS = 60,
    SHORT_LOG = 80,
    COMPARED = 20, /* Per thousand commits, the store is compared with the model. */
};

static void plan_apply(struct node *node);

/* ---- Commits ---- */

/* Returns the index up to which nobody needs the log, as this leader or the last one knows. */
static uint64_t keep_index(struct node *node)
{
    struct world *world = node->world;
    if (node->leading_term != 0)
        world->keep_index =
            replica_keep_index(node->replica) + (world->options.mutant == MUTANT_KEEP_TOO_LITTLE);
    return world->keep_index;
}

void node_store_forget(struct node *node)
{
    struct world *world = node->world;
    struct disk *disk = &node->disk;
    uint64_t index = store_durable_index(node->store);
    uint64_t base = keep_index(node);
    if (world->short_logs && base + SHORT_LOG < index)
        base = index - SHORT_LOG;
    /* Then nothing is kept for others, and only whole segments are freed. */
    if (journal_no_space(node))
        base = journal_begins_at(node, index);
    if (base > index)
        base = index;
    if (base <= disk->base.index || entry_array_at(&disk->durable, base) == NULL ||
        !replica_compact(node->replica, node_clock_ms(node), index, base))
        return;
    struct log_base after = disk->base;
    for (uint64_t i = disk->base.index + 1; i <= base; i++)
        after = log_base_after(&after, &disk->durable.items[i]);
    trace(world, TRACE_FORGET, node->id, base, 0, 0);
    world->result->totals.forgotten += base - disk->base.index;
    disk_forget(disk, &after);
    journal_trim(node, base);
}

static void end_commit(struct node *node)
{
    struct error error = {0};
    node->committing = false;
    if (store_commit_end(node->store, &error) != 0 || store_damage(node->store, &error))
        damage_met(node, &error);
    else
        ledger_check_state(node->world->ledger, node);
    trace(node->world, TRACE_STORE, node->id, store_committed_index(node->store), 0, 0);
    node_reads_ready(node);
    if (dice_chance(&node->world->dice, COMPARED))
        oracle_compare(node, false);
    if (node->replica != NULL && dice_chance(&node->world->dice, 300))
        node_store_forget(node);
}

static void on_commit_end(struct event *event)
{
    struct node *node = event->owner;
    free(event);
    if (node->committing)
        end_commit(node);
}

/* Entries are applied while the disk syncs, and a crash may come then. */
static void on_commit(struct event *event)
{
    struct node *node = event->owner;
    struct error error = {0};
    free(event);
    node->commit_planned = false;
    if (node->committing)
        end_commit(node);
    if (store_commit_begin(node->store, &error) != 0)
        damage_met(node, &error);
    node->committing = true;
    event = memory_new_zeroed(1, sizeof *event);
    event->run = on_commit_end;
    node_schedule(node, event, dice_below(&node->world->dice, SYNC_MS));
}

void node_store_plan_commit(struct node *node, bool soon)
{
    if (node->commit_planned && !soon)
        return;
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_commit;
    node->commit_planned = true;
    node_schedule(node, event, dice_below(&node->world->dice, soon ? COMMIT_SOON_MS : COMMIT_MS));
}

/* ---- Applying ---- */

static void notify_applied(struct node *node, const struct entry *entry,
                           const struct command_result *results, uint32_t count,
                           struct arena *arena)
{
    struct slice rest = entry->payload;
    struct applied applied;
    for (uint32_t i = 0; i < count && applied_next(&rest, &results[i], arena, &applied); i++) {
        secrets_open(node, &applied, arena);
        catalog_apply(node->catalog, &applied);
        leadership_apply(node->leadership, &applied, node_wall_ms(node));
    }
    catalog_set_applied_index(node->catalog, entry->index);
    proposer_applied(node->proposer, entry->index, entry->term, results, count);
}

static void on_apply(struct event *event)
{
    struct node *node = event->owner;
    struct world *world = node->world;
    struct applying *applying = node->applying;
    struct error error = {0};
    struct arena arena = {0};
    struct command_result *results;
    uint32_t count;
    free(event);
    node->applying_now = false;
    node->applying = applying->next;
    if (node->applying == NULL)
        node->applying_end = &node->applying;
    oracle_work_begins();
    int rc = store_apply(node->store, applying->entry.index, applying->entry.payload, &arena,
                         &results, &count, &error);
    if (rc != 0 || store_damage(node->store, &error)) {
        damage_met(node, &error);
    } else {
        trace(world, TRACE_APPLY, node->id, applying->entry.index, count, 0);
        oracle_work_ends(world, &applying->entry, results, count);
        ledger_applied(world->ledger, node, &applying->entry, results, count);
        notify_applied(node, &applying->entry, results, count, &arena);
        node_level_applied(node);
    }
    arena_close(&arena);
    entry_unref(&applying->entry);
    free(applying);
    node_store_plan_commit(node, node->commit_wanted > store_committed_index(node->store));
    plan_apply(node);
    node_lead_when_applied(node);
}

static void plan_apply(struct node *node)
{
    struct dice *dice = &node->world->dice;
    if (node->applying == NULL || node->applying_now || node->gives_up)
        return;
    uint64_t delay = dice_below(dice, 3);
    if (!node->world->quiet && dice_chance(dice, 20))
        delay += dice_below(dice, APPLY_SLOW_MS);
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_apply;
    node->applying_now = true;
    node_schedule(node, event, delay);
}

void node_apply(struct node *node, const struct entry *entry)
{
    struct applying *applying = memory_new_zeroed(1, sizeof *applying);
    applying->entry = *entry;
    entry_ref(entry);
    *node->applying_end = applying;
    node->applying_end = &applying->next;
    plan_apply(node);
}

/* ---- Start and stop ---- */

void node_store_open(struct node *node)
{
    const struct store_options options = {.opener = seal_opener_of(&node->secrets.keys),
                                          .map_bytes = MAP_BYTES};
    struct error error = {0};
    struct view *view = NULL;
    node->applying_end = &node->applying;
    node->catalog = catalog_new();
    int rc = store_open(node->directory, &options, &node->store, &error);
    if (rc == 0)
        rc = view_begin(node->store, &view, &error);
    if (rc == 0)
        rc = catalog_load(node->catalog, view, &error);
    view_end(view);
    if (rc != 0)
        damage_met(node, &error);
}

/* Leaves the store as kill -9 does: uncommitted changes are gone. */
void node_store_crash(struct node *node)
{
    node_reads_drop(node);
    while (node->applying != NULL) {
        struct applying *applying = node->applying;
        node->applying = applying->next;
        entry_unref(&applying->entry);
        free(applying);
    }
    node->applying_now = false;
    node->commit_planned = false;
    node->committing = false;
    node->commit_wanted = 0;
    catalog_free(node->catalog);
    retention_close(&node->retention);
    node->catalog = NULL;
    if (node->store != NULL)
        node->stored_index = store_committed_index(node->store);
    store_close(node->store);
    node->store = NULL;
}

void node_store_settle(struct node *node)
{
    struct error error = {0};
    if (store_commit(node->store, &error) != 0)
        damage_met(node, &error);
    end_commit(node);
}
