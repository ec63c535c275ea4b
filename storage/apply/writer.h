/* writer.h - the only thread that applies entries to the store.
 *
 *     writer_push() --> apply to the open transaction --> writer_take_done()
 *                              |
 *                        commit with sync on another thread
 *
 * A commit writes a dozen pages however little has changed. So messages and their deliveries wait
 * for it until a reader needs them, until much has gathered, or for BOUND_COMMIT_MS; a few of them
 * wait for BOUND_COMMIT_QUIET_MS. All other changes are committed at the end of their *round*,
 * BOUND_ROUND_MS after a change. What has gathered is also judged then, and the statistics are
 * updated.
 *
 * Results return as soon as an entry is applied, before the commit, because the log makes it
 * durable. Publishing goes on while the store commits; an entry that must read the store waits for
 * the end of the commit (store.h). A reader that must see an entry waits for a commit that covers
 * it (writer_wait()).
 * Thread: stated at each function. */
#ifndef POSTOFFICE_STORAGE_WRITER_H
#define POSTOFFICE_STORAGE_WRITER_H

#include "base/queue.h"
#include "storage/apply/flow.h"
#include "storage/apply/store.h"

struct writer;

/* An entry in flight through the writer. It must live until writer_take_done() returns it. */
struct writer_item {
    struct queue_item link;
    uint64_t index;
    struct slice entry;
    void *context; /* The caller's. */
    /* Set by the writer. The caller closes the arena. */
    struct arena arena;
    struct command_result *results;
    uint32_t count;
};

/* Waits for a commit that covers `index`. */
struct writer_waiter {
    struct queue_item link;
    uint64_t index;
    void (*ready)(
        struct writer_waiter *waiter); /* Called on any thread, possibly inside writer_wait(). */
};

/* Starts the thread. Calls `wake` on it when writer_take_done() has new results, the durable
 * index has risen, or the writer has failed.
 * Borrows the store until writer_stop(); measures free space at `directory`. */
struct writer *writer_start(struct store *store, const char *directory, void (*wake)(void *context),
                            void *context);

/* Returns whether the disk has the space for one more entry of this size. If not, the store is
 * committed and measured, and `wake` is called. The producer's thread. */
bool writer_admits(struct writer *writer, size_t entry_bytes);
/* Returns whether the last entry was refused although all earlier ones were measured, so that only
 * more space helps. The producer's thread. */
bool writer_lacks_space(const struct writer *writer);
/* Tells whether space is short. Only a commit frees pages and segments of the log, so none then
 * waits longer than BOUND_COMMIT_MS. Any thread. */
void writer_need_space(struct writer *writer, bool needs);

/* Queues an entry. If nobody awaits its result, as on a follower, it is applied at the end of the round
 * together with later ones, so that an idle node does not wake a thread for each entry. One
 * producer. */
void writer_push(struct writer *writer, struct writer_item *item, bool awaited);
/* Applies the queued entries now. Any thread. */
void writer_hurry(struct writer *writer);

/* Appends the applied entries (by `link`) to a list, in order. One consumer. */
void writer_take_done(struct writer *writer, struct queue_items *to);

/* Calls ready() after a commit that covers waiter->index, or when the writer stops or fails: the
 * reader then sees an older state. Any thread. */
void writer_wait(struct writer *writer, struct writer_waiter *waiter);

/* Returns whether a new view has all that was applied BOUND_LOCAL_READ_AGE_MS before `asked_ms`. If
 * not, a commit follows. Any thread. */
bool writer_refresh(struct writer *writer, uint64_t asked_ms);

/* Returns 0, or the error that ended the thread: the node must stop. Any thread. */
int writer_failure(struct writer *writer, struct error *error);

struct writer_statistics {
    uint64_t commits;
    uint64_t commit_us;
    uint64_t applied_index; /* The last entry that was returned. */
    uint64_t durable_index;
    struct store_space space;
    struct store_packing packing;
    uint64_t disk_free_bytes;
    uint64_t disk_total_bytes;
    uint64_t left_bytes;          /* What the store can take before a commit fails. */
    uint64_t unmeasured_bytes;    /* Of the applied entries that these figures do not cover. */
    uint64_t backlog;             /* Undelivered messages of all publishers. */
    uint32_t copies;              /* Backups and snapshots that are being read. */
    struct state_hash state_hash; /* At the last round. */
    struct state_marks marks;     /* At the last round. */
};
/* Any thread. */
struct writer_statistics writer_statistics(struct writer *writer);
/* Counts a backup or snapshot that begins (1) or ends (-1). Thread: any. */
void writer_count_copy(struct writer *writer, int change);
/* Returns the traffic of each publisher and topic between the two previous calls, or NULL. The
 * caller frees it. Thread: any. */
struct flow *writer_take_flows(struct writer *writer, uint32_t *ret_count);
uint64_t writer_durable_index(const struct writer *writer); /* Any thread. */

/* Applies queued entries, commits and ends the thread. Results can still be taken. Not from the
 * writer's thread. */
void writer_stop(struct writer *writer); /* NULL is fine. */
void writer_free(struct writer *writer); /* Stopped and empty, or NULL. */

#endif
