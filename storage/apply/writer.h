/* writer.h - the only thread that applies entries to the store.
 *
 *     writer_push() --> apply to the open transaction --> writer_take_done()
 *                              |
 *                        commit with sync on another thread
 *
 * The writer works in *rounds*. A round ends BOUND_ROUND_MS after a change. The writer then checks
 * how much is uncommitted, updates the statistics, and commits if anything has changed besides
 * messages and their deliveries.
 *
 * Messages and their deliveries wait longer, because a commit writes a dozen pages however little
 * has changed. They are committed when a reader needs them, when many have accumulated, or after
 * BOUND_COMMIT_MS. If there are only a few, that time is BOUND_COMMIT_QUIET_MS.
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

/* A log entry that has been handed to the writer. The item must live until writer_take_done()
 * returns it. */
struct writer_item {
    struct queue_item link;
    uint64_t index;
    struct slice entry;
    void *context; /* The caller's own pointer. */
    /* The memory for `results`, which the caller closes. The writer sets `results` and `count`,
     * with one result for each command of the entry. */
    struct arena arena;
    struct command_result *results;
    uint32_t count;
};

/* A reader's wait until the store has committed the log entry with this `index`. */
struct writer_waiter {
    struct queue_item link;
    uint64_t index;
    void (*ready)(
        struct writer_waiter *waiter); /* Called on any thread, possibly inside writer_wait(). */
};

/* Starts the writer's thread. The writer borrows the store until writer_stop(), and measures the
 * free space at `directory`. The thread calls `wake` in these cases:
 *
 * - writer_take_done() has new results.
 * - writer_durable_index() has risen.
 * - The writer has failed. */
struct writer *writer_start(struct store *store, const char *directory, void (*wake)(void *context),
                            void *context);

/* Returns whether the disk has space for one more entry of this size. If it returns false, the
 * writer commits, measures the free space again, and calls `wake`, so that the caller can ask
 * again. Thread: the one that calls writer_push(). */
bool writer_admits(struct writer *writer, size_t entry_bytes);
/* Tells why writer_admits() has just refused an entry. True means that the disk is really too full.
 * False means that earlier entries must first be committed and measured; the entry may fit after
 * that. Thread: the one that calls writer_push(). */
bool writer_lacks_space(const struct writer *writer);
/* Tells the writer whether disk space is short. While it is, the writer commits even small changes
 * within BOUND_COMMIT_MS. Only a commit frees the store's pages and the log's segments. Any
 * thread. */
void writer_need_space(struct writer *writer, bool needs);

/* Queues an entry to be applied. Set `awaited` if somebody waits for the result: the writer then
 * wakes at once. Otherwise, as on a follower, the entry may wait until the round ends. That saves
 * an idle node from waking the thread for each entry. Thread: a single producer. */
void writer_push(struct writer *writer, struct writer_item *item, bool awaited);
/* Applies the queued entries now. Any thread. */
void writer_hurry(struct writer *writer);

/* Appends the applied items to the list `to`, in order, using their member `link`. Thread: a single
 * consumer. */
void writer_take_done(struct writer *writer, struct queue_items *to);

/* Calls ready() after a commit that covers waiter->index. It also does so when the writer stops or
 * fails, and the reader then sees an older state. Any thread. */
void writer_wait(struct writer *writer, struct writer_waiter *waiter);

/* Returns whether the last commit is recent enough for a read that was requested at `asked_ms`. The
 * read must see every change that was at least BOUND_LOCAL_READ_AGE_MS old at that time. If the
 * result is false, the writer commits soon. Any thread. */
bool writer_refresh(struct writer *writer, uint64_t asked_ms);

/* Returns 0, or the error that ended the thread: the node must stop. Any thread. */
int writer_failure(struct writer *writer, struct error *error);

struct writer_statistics {
    uint64_t commits;
    uint64_t commit_us;
    /* The index of the last log entry whose results the writer has returned. */
    uint64_t applied_index;
    uint64_t durable_index;
    struct store_space space;
    struct store_packing packing;
    uint64_t disk_free_bytes;
    uint64_t disk_total_bytes;
    /* The bytes that the store can still take before a commit fails. */
    uint64_t left_bytes;
    /* The size of the entries that were applied but are not measured yet. The figures of free space
     * above do not include them. */
    uint64_t unmeasured_bytes;
    uint64_t backlog;             /* Undelivered messages of all publishers. */
    uint32_t copies;              /* Backups and snapshots that are being read. */
    struct state_hash state_hash; /* The state hash at the end of the writer's last round. */
    /* The state hashes at some recent log indexes. All members choose the same indexes, so that
     * they can compare their states. The hashes are updated at the end of each round. */
    struct state_marks marks;
};
/* Returns the writer's statistics. Any thread. */
struct writer_statistics writer_statistics(struct writer *writer);
/* Counts a backup or snapshot that begins (1) or ends (-1). Thread: any. */
void writer_count_copy(struct writer *writer, int change);
/* Returns the latest measurement of each publisher's and topic's traffic, or NULL if there is no
 * new one. The caller frees it.
 *
 * Each call asks the writer to measure again, and the next call returns that measurement. So the
 * results lag by one call. Thread: any. */
struct flow *writer_take_flows(struct writer *writer, uint32_t *ret_count);
/* Returns the index of the last log entry that the store has committed and synced. Any thread. */
uint64_t writer_durable_index(const struct writer *writer);

/* Applies the queued entries, commits, and ends the thread. Results can still be taken afterwards.
 * Do not call it on the writer's thread. */
void writer_stop(struct writer *writer); /* `writer` may be NULL. */
/* Frees a writer that is stopped and has no results left. NULL is fine. */
void writer_free(struct writer *writer);

#endif
