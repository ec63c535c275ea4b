/* old_log.h - the log of a stopped node, and applying or copying the entries that its store lacks.
 * Thread: main; it blocks on the disk. */
#ifndef POSTOFFICE_OFFLINE_OLD_LOG_H
#define POSTOFFICE_OFFLINE_OLD_LOG_H

#include "raft/log/log_recovery.h"
#include "src/datadir/data_dir.h"
#include "storage/apply/store.h"

struct old_log {
    int directory;
    struct log_recovery found;
};

/* Reads as much of the log as it can, like log_salvage(). Close `old` even after a failure. */
int old_log_open(const struct data_dir *dir, uint64_t log_id, uint64_t applied_index,
                 struct old_log *old, struct error *ret_fault);
void old_log_close(struct old_log *old);
/* Returns the last readable entry, or 0 if a gap separates the log from the store. */
uint64_t old_log_reach(const struct old_log *old, uint64_t applied_index);

/* Returns the log's state after the entry `index`, or after its last entry if it ends
 * earlier. The configuration is borrowed. */
struct log_base old_log_base(const struct old_log *old, uint64_t index);

/* Decodes the newest configuration, which the caller closes. Returns false if there is none. */
struct raft_configuration;
bool old_log_members(const struct old_log *old, struct raft_configuration *ret);
unsigned old_log_count_members(const struct old_log *old); /* Returns 0 if not known. */

/* Applies the entries after the store's, up to *last_index. If one is unreadable, this sets
 * *ret_fault and lowers *last_index. Commits whenever `commit_bytes` have gathered, but not at the
 * end. Errors: those of store_apply(). */
int old_log_apply(const struct old_log *old, struct store *store, uint64_t commit_bytes,
                  uint64_t *last_index, struct error *ret_fault, struct error *error);

/* Appends the entries after the seed's base to the new log in `directory`, and syncs them.
 * cluster_dir_create() must have made that log from the same seed. Errors: ERR_CORRUPT,
 * ERR_IO, ERR_NO_SPACE. */
struct cluster_dir_seed;
int old_log_copy_rest(const struct old_log *old, const struct cluster_dir_seed *seed,
                      const char *directory, struct error *error);

#endif
