/* restore.h - makes the data directory of a new cluster, of one node alone, from a
 * backup.
 *
 *     file --> verified whole --> DIR/incoming/store --> another identity
 *                                 DIR/incoming/log   --> in place, by renames
 *
 * Nothing is written before the whole file was verified; a pipe is verified while it is
 * loaded. After a crash on the way the
 * same command begins again, and until then no node starts there.
 * Thread: main; it waits for the disk. */
#ifndef POSTOFFICE_OFFLINE_RESTORE_H
#define POSTOFFICE_OFFLINE_RESTORE_H

#include "storage/copy.h"
#include "storage/restore.h"

typedef void backup_progress(void *context, struct copy_progress progress);

/* Feeds the file to the loader up to its end, and finishes the loader. `progress` may be
 * NULL. */
int backup_file_read(int file, struct copy_loader *loader,
                     backup_progress *progress, void *context,
                     struct error *error);

struct restore_options {
    const char *file; /* "-": standard input. */
    const char *data_dir;
    uint32_t node_id;
    const char *raft_address; /* As other members will dial this node. */
    bool hold;                /* restoration.hold */
    /* May be NULL: called often, with what was read of the file in this round: unless it is
     * a pipe, it is read twice. */
    backup_progress *progress;
    void *context;
};

struct restore_summary {
    uint64_t created_ms; /* The backup. */
    uint64_t bytes;
    uint64_t applied_index;
    uint8_t cluster_id[16]; /* The new one. */
    struct restored changes;
};

/* Errors: ERR_CORRUPT, ERR_VERSION (the file); ERR_EXISTS (the directory holds a state);
 * ERR_LOCKED, ERR_IO, ERR_NO_SPACE, ERR_INVALID. */
int restore_backup(const struct restore_options *options,
                   struct restore_summary *ret_summary, struct error *error);

#endif
