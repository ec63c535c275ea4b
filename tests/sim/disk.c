#include "disk.h"

#include "base/memory.h"
#include "node.h"
#include "world.h"

#include <assert.h>
#include <stdlib.h>

enum { WAIT_MS = 10 };

/* ---- Entry arrays ---- */

const struct entry *entry_array_at(const struct entry_array *entry_array, uint64_t index)
{
    bool there = index > entry_array->base && index <= entry_array->last;
    return there ? &entry_array->items[index] : NULL;
}

static void entry_array_cut(struct entry_array *entry_array, uint64_t first)
{
    for (; entry_array->last >= first && entry_array->last > entry_array->base; entry_array->last--)
        entry_unref(&entry_array->items[entry_array->last]);
}

static void entry_array_put(struct entry_array *entry_array, const struct entry *entry)
{
    entry_array_cut(entry_array, entry->index);
    if (entry->index >= entry_array->capacity) {
        entry_array->capacity = (entry->index + 64) * 2;
        entry_array->items =
            memory_resize(entry_array->items, entry_array->capacity * sizeof *entry_array->items);
    }
    entry_array->items[entry->index] = *entry;
    entry_ref(entry);
    entry_array->last = entry->index;
}

static void entry_array_forget(struct entry_array *entry_array, uint64_t base)
{
    for (; entry_array->base < base && entry_array->base < entry_array->last; entry_array->base++)
        entry_unref(&entry_array->items[entry_array->base + 1]);
}

static void entry_array_close(struct entry_array *entry_array)
{
    entry_array_cut(entry_array, 0);
    free(entry_array->items);
    *entry_array = (struct entry_array){0};
}

/* ---- Writes ---- */

void disk_init(struct disk *disk, struct node *node)
{
    *disk = (struct disk){.node = node};
    disk->queue_end = &disk->queue;
}

static struct write *take_write(struct disk *disk)
{
    struct write *write = disk->queue;
    disk->queue = write->next;
    if (disk->queue == NULL)
        disk->queue_end = &disk->queue;
    return write;
}

static void free_write(struct write *write)
{
    for (size_t i = 0; i < write->count; i++)
        entry_unref(&write->entries[i]);
    buffer_unref(write->base.configuration);
    free(write->entries);
    free(write);
}

/* Makes the first `count` entries of a write durable. */
static void reach(struct disk *disk, const struct write *write, size_t count)
{
    if (write->is_vote) {
        disk->term = write->term;
        disk->vote = write->vote;
        return;
    }
    for (size_t i = 0; i < count; i++)
        entry_array_put(&disk->durable, &write->entries[i]);
}

/* The process learns of it later, since it may be paused. */
struct written {
    struct event event;
    bool failed;
    bool is_vote;
    uint64_t generation;
};

static void on_written(struct event *event)
{
    struct written *written = (struct written *)event;
    if (written->failed)
        node_disk_failed(event->owner);
    else if (written->is_vote)
        node_vote_written(event->owner);
    else
        node_entries_written(event->owner, written->generation);
    free(written);
}

/* The oldest write completes, whatever the process does meanwhile. */
struct ending {
    struct event event;
    struct disk *disk;
    uint64_t boot;
};

static void on_ending(struct event *event);

static void begin_next(struct disk *disk)
{
    struct world *world = disk->node->world;
    uint64_t delay = disk->slow ? dice_between(&world->dice, 5, 120) : dice_below(&world->dice, 4);
    uint64_t from = world->timeline.now_ms;
    if (from < disk->stalled_until_ms)
        from = disk->stalled_until_ms;
    struct ending *ending = memory_new_zeroed(1, sizeof *ending);
    ending->event.run = on_ending;
    ending->disk = disk;
    ending->boot = disk->node->boot;
    timeline_add(&world->timeline, &ending->event, from + delay + disk->extra_ms);
}

static void end_oldest(struct disk *disk)
{
    struct node *node = disk->node;
    struct write *write = take_write(disk);
    struct written *written = memory_new_zeroed(1, sizeof *written);
    written->event.run = on_written;
    written->event.owner = node;
    written->event.boot = node->boot;
    written->failed = disk->failing;
    written->is_vote = write->is_vote;
    written->generation = write->generation;
    if (!disk->failing)
        reach(disk, write, write->count);
    free_write(write);
    timeline_add(&node->world->timeline, &written->event, 0);
}

/* Without the next segment the write waits, and so does a vote after it. */
static bool ends(struct disk *disk, const struct write *write)
{
    return disk->failing || journal_write(disk->node, write);
}

static void on_ending(struct event *event)
{
    struct ending *ending = (struct ending *)event;
    struct disk *disk = ending->disk;
    bool is_current = ending->boot == disk->node->boot && disk->queue != NULL;
    free(ending);
    if (!is_current)
        return;
    uint64_t now = disk->node->world->timeline.now_ms;
    if (now >= disk->stalled_until_ms && ends(disk, disk->queue))
        end_oldest(disk);
    else if (now >= disk->stalled_until_ms)
        disk->stalled_until_ms = now + WAIT_MS;
    if (disk->queue != NULL)
        begin_next(disk);
}

static void queue_write(struct disk *disk, struct write *write)
{
    bool idle = disk->queue == NULL;
    write->next = NULL;
    *disk->queue_end = write;
    disk->queue_end = &write->next;
    if (idle)
        begin_next(disk);
}

void disk_append(struct disk *disk, uint64_t generation, const struct log_base *base,
                 struct entry *entries, size_t count)
{
    struct write *write = memory_new_zeroed(1, sizeof *write);
    write->generation = generation;
    write->base = *base;
    write->entries = entries;
    write->count = count;
    for (size_t i = 0; i < count; i++)
        entry_array_put(&disk->written, &entries[i]);
    queue_write(disk, write);
}

void disk_vote(struct disk *disk, uint64_t term, uint64_t vote)
{
    struct write *write = memory_new_zeroed(1, sizeof *write);
    write->is_vote = true;
    write->term = term;
    write->vote = vote;
    queue_write(disk, write);
}

void disk_create_log(struct disk *disk, uint64_t log_id, const struct entry *first)
{
    disk->log_id = log_id;
    disk->term = 1;
    entry_array_put(&disk->durable, first);
    entry_array_put(&disk->written, first);
    journal_create(disk->node, log_id, first);
}

/* ---- Crashes ---- */

void disk_crash(struct disk *disk)
{
    struct dice *dice = &disk->node->world->dice;
    bool arrives = disk->queue != NULL && !disk->failing && dice_chance(dice, 500);
    const struct write *oldest = arrives ? disk->queue : NULL;
    size_t count = journal_crash(disk->node, oldest);
    if (oldest != NULL && count > 0)
        reach(disk, oldest, count);
    while (disk->queue != NULL)
        free_write(take_write(disk));
    entry_array_cut(&disk->written, 0);
    disk->written.base = disk->written.last = disk->durable.base;
    for (uint64_t i = disk->durable.base + 1; i <= disk->durable.last; i++)
        entry_array_put(&disk->written, &disk->durable.items[i]);
}

void disk_forget(struct disk *disk, const struct log_base *base)
{
    if (base->configuration != NULL)
        buffer_ref(base->configuration);
    buffer_unref(disk->base.configuration);
    disk->base = *base;
    entry_array_forget(&disk->durable, base->index);
    entry_array_forget(&disk->written, base->index);
}

void disk_replace(struct disk *disk, const struct entry *entry)
{
    struct entry_array *shelves[] = {&disk->durable, &disk->written};
    for (unsigned i = 0; i < 2; i++) {
        struct entry *old = &shelves[i]->items[entry->index];
        entry_ref(entry);
        entry_unref(old);
        *old = *entry;
    }
}

void disk_cut(struct disk *disk, uint64_t first)
{
    journal_cut(disk->node, first);
    entry_array_cut(&disk->durable, first);
    entry_array_cut(&disk->written, first);
    disk->cut = true;
}

void disk_wipe(struct disk *disk)
{
    struct disk empty = {
        .node = disk->node, .lost_id = disk->raft_id, .lost_cut = disk->cut, .lost = disk->durable};
    assert(disk->queue == NULL);
    journal_remove(disk->node);
    entry_array_close(&disk->lost);
    entry_array_close(&disk->written);
    buffer_unref(disk->base.configuration);
    *disk = empty;
    disk->queue_end = &disk->queue;
}

void disk_rebase(struct disk *disk, uint64_t log_id, const struct log_base *base)
{
    entry_array_close(&disk->durable);
    entry_array_close(&disk->written);
    buffer_unref(disk->base.configuration);
    disk->log_id = log_id;
    disk->copied = true;
    disk->base = *base;
    buffer_ref(base->configuration);
    disk->durable.base = disk->durable.last = base->index;
    disk->written.base = disk->written.last = base->index;
    journal_remove(disk->node);
    journal_create_after(disk->node, log_id, base);
}

void disk_close(struct disk *disk)
{
    while (disk->queue != NULL)
        free_write(take_write(disk));
    journal_remove(disk->node);
    buffer_unref(disk->base.configuration);
    entry_array_close(&disk->durable);
    entry_array_close(&disk->written);
    entry_array_close(&disk->lost);
}
