/* disk.h - the log and the vote of one node. A crash loses what was not synced.
 *
 *   disk_append, disk_vote --> queue, in order --(time)--> durable
 *                                 |
 *                         a crash loses it, save perhaps a part of the oldest
 *
 * `written` holds what was submitted, `durable` what survives a crash. A write takes time. A
 * stalled disk completes nothing until it resumes; a failed one reports an error, and the node must
 * stop. */
#ifndef POSTOFFICE_TESTS_SIM_DISK_H
#define POSTOFFICE_TESTS_SIM_DISK_H

#include "journal.h"
#include "raft/core/entry.h"
#include "timeline.h"

struct node;

/* Entries by index; those up to `base` are gone. */
struct entry_array {
    struct entry *items; /* [index] */
    size_t capacity;
    uint64_t base;
    uint64_t last;
};

struct write {
    struct write *next;
    bool is_vote;
    uint64_t term;
    uint64_t vote;
    uint64_t generation;
    struct log_base base;  /* Before the first entry; with its reference. */
    struct entry *entries; /* With their references. */
    size_t count;
};

struct disk {
    struct node *node;
    uint64_t raft_id; /* The node's incarnation. It is durable, like the fields below. */
    bool copied;      /* The log continues a snapshot. */
    uint64_t nonce;   /* For bootstrapping. */
    uint64_t log_id;
    uint64_t term; /* Durable. */
    uint64_t vote;
    struct log_base base; /* Before the oldest entry. */
    struct entry_array durable;
    struct entry_array written;
    /* The lost log of the previous incarnation, for the oracles. */
    uint64_t lost_id;
    bool cut;      /* This log has lost its end at some time. */
    bool lost_cut; /* The same for the lost log. */
    struct entry_array lost;
    struct write *queue;
    struct write **queue_end;
    uint64_t busy_until_ms;
    uint64_t stalled_until_ms;
    uint64_t extra_ms; /* Each write takes so much longer. */
    bool slow;
    bool failing;
    struct journal journal;
};

void disk_init(struct disk *disk, struct node *node);
void disk_close(struct disk *disk);

/* Takes entries with their references, and truncates the log at the first. */
void disk_append(struct disk *disk, uint64_t generation, const struct log_base *base,
                 struct entry *entries, size_t count);
void disk_vote(struct disk *disk, uint64_t term, uint64_t vote);
/* Writes the first entry at once, for bootstrapping. */
void disk_create_log(struct disk *disk, uint64_t log_id, const struct entry *first);

/* These replace an entry, or drop those from an index on, while the process is down. */
void disk_replace(struct disk *disk, const struct entry *entry);
void disk_cut(struct disk *disk, uint64_t first);

/* Replaces the volume by an empty one. The process must be down. */
void disk_wipe(struct disk *disk);
/* Installs a snapshot: the log starts again after this base. */
void disk_rebase(struct disk *disk, uint64_t log_id, const struct log_base *base);

/* Loses the writes in progress, except perhaps a part of the oldest. */
void disk_crash(struct disk *disk);
/* Drops the entries up to this base. */
void disk_forget(struct disk *disk, const struct log_base *base);

/* Returns NULL if the entry is not there. */
const struct entry *entry_array_at(const struct entry_array *entry_array, uint64_t index);

#endif
