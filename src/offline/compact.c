#include "src/offline/compact.h"

#include "base/clock.h"
#include "raft/cluster/cluster_dir.h"
#include "src/datadir/address_file.h"
#include "src/datadir/install.h"
#include "src/offline/offline_store.h"
#include "src/offline/old_log.h"
#include "storage/copy/copy.h"
#include "storage/db/lmdb_version.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum { COMMIT_BYTES = 64 * 1024 * 1024 };

struct old_state {
    const struct data_dir *dir;
    struct vote vote;
    struct old_log log;
    struct store *store;
    uint64_t last_index;
    uint64_t segment_bytes;
};

/* ---- The old state ---- */

static int check_member(const struct data_dir *dir, struct vote *ret_vote, struct error *error)
{
    struct address_file mark;
    /* An install deletes these marks. */
    if (address_file_read(dir, ADDRESS_FILE_REBUILD, &mark) ||
        address_file_read(dir, ADDRESS_FILE_DAMAGE, &mark))
        return error_set(error, ERR_CONFLICT,
                         "the node must first start, to be repaired or rebuilt: %s", mark.reason);
    if (!vote_peek(dir->log, ret_vote))
        return error_set(error, ERR_CORRUPT, "its vote file is missing or damaged");
    if (ret_vote->stage == VOTE_REMOVED)
        return error_set(error, ERR_CONFLICT,
                         "the node was removed from its cluster: delete the directory instead");
    if (ret_vote->stage != VOTE_SERVING)
        return error_set(error, ERR_NOT_FOUND, "the node has not joined a cluster yet");
    return 0;
}

static int open_old(struct old_state *old, struct error *error)
{
    const struct positions *positions = &old->log.found.positions;
    struct error fault = {0};
    uint64_t applied = 0;
    int rc = offline_store_applied_index(old->dir->store, &applied, error);
    if (rc != 0)
        return rc;
    /* A sound copy of part of a log would hide that acknowledged entries are lost. */
    if (old_log_open(old->dir, old->vote.log_id, applied, &old->log, &fault) != 0 ||
        fault.code != 0)
        return error_set(error, fault.code, "%s", fault.text);
    old->last_index = positions_last(positions);
    old->segment_bytes = old->log.found.cursor.bytes;
    if (applied < positions->base_index || applied > old->last_index)
        return error_set(error, ERR_CORRUPT,
                         "the log does not continue the store, which ends at entry %" PRIu64,
                         applied);
    return offline_store_open_for(old->dir->store, positions->segments_count * old->segment_bytes,
                                  &old->store, error);
}

/* All entries of a single node are committed. Of a member's, only its leader knows that. */
static int apply_committed(struct old_state *old, struct error *error)
{
    uint64_t applied = store_applied_index(old->store);
    uint64_t last = old->last_index;
    struct error fault = {0};
    uint64_t changed = old_log_base(&old->log, last).configuration_index;
    if (applied == last || old_log_count_members(&old->log) != 1 ||
        (changed > applied && changed > 1))
        return 0;
    /* After a kill, the log's end may be only in the page cache. */
    if (syncfs(old->log.directory) != 0)
        return error_system(error, errno, "sync the log");
    int rc = old_log_apply(&old->log, old->store, COMMIT_BYTES, &last, &fault, error);
    if (rc == 0 && fault.code != 0)
        rc = error_set(error, fault.code, "%s", fault.text);
    return rc == 0 ? store_commit(old->store, error) : rc;
}

/* ---- The new state ---- */

static int load(void *loader, struct slice bytes, struct error *error)
{
    return copy_loader_take(loader, bytes, error);
}

static int copy_store(const struct old_state *old, const char *directory, struct seal_ids *ret_keys,
                      struct error *error)
{
    struct copy_loader *loader = NULL;
    struct view *view = NULL;
    uint64_t map_bytes = offline_map_bytes(data_dir_state_bytes(old->dir));
    int rc = copy_loader_new(directory, map_bytes, &loader, error);
    if (rc == 0)
        rc = view_begin(old->store, &view, error);
    if (rc == 0)
        rc = copy_send(view, clock_wall_ms(), slice_of(NULL, 0), load, loader, error);
    if (rc == 0)
        rc = copy_loader_finish(loader, error);
    if (rc == 0)
        *ret_keys = *copy_loader_keys(loader);
    view_end(view);
    copy_loader_free(loader);
    return error_wrap(error, rc, "copy the store");
}

static int copy_log(const struct old_state *old, const char *directory, struct error *error)
{
    const struct cluster_dir_seed seed = {
        .vote = old->vote,
        .base = old_log_base(&old->log, store_applied_index(old->store)),
        .segment_bytes = old->segment_bytes,
    };
    int rc = cluster_dir_create(directory, &seed, error);
    if (rc == 0)
        rc = old_log_copy_rest(&old->log, &seed, directory, error);
    return error_wrap(error, rc, "copy the log");
}

static int make_state(const struct data_dir *dir, struct compaction *ret, struct error *error)
{
    struct old_state old = {.dir = dir, .log.directory = -1};
    struct install_paths paths;
    int rc = check_member(dir, &old.vote, error);
    if (rc == 0)
        rc = open_old(&old, error);
    if (rc == 0)
        rc = apply_committed(&old, error);
    if (rc == 0)
        rc = install_begin(dir, &paths, error);
    if (rc == 0)
        rc = copy_store(&old, paths.store, &ret->keys, error);
    if (rc == 0)
        rc = copy_log(&old, paths.log, error);
    if (rc == 0) {
        ret->applied_index = store_applied_index(old.store);
        ret->kept_entries = old.last_index - ret->applied_index;
    }
    store_close(old.store);
    old_log_close(&old.log);
    return rc == 0 ? install_commit(dir, false, error) : rc;
}

static int rewrite(const struct data_dir *dir, struct compaction *ret, struct error *error)
{
    int rc = install_finish(dir, error);
    if (rc == 0)
        rc = install_check(dir, error);
    if (rc == 0)
        rc = install_check_movable(dir, error);
    if (rc != 0)
        return rc;
    ret->bytes_before = data_dir_state_bytes(dir);
    rc = make_state(dir, ret, error);
    /* If the install was not committed, this deletes its files. */
    int finished = install_finish(dir, rc == 0 ? error : NULL);
    ret->bytes_after = data_dir_state_bytes(dir);
    ret->set_aside = install_has_set_aside(dir);
    return rc != 0 ? rc : finished;
}

int compact_data_dir(const char *path, struct compaction *ret, struct error *error)
{
    struct data_dir dir = {0};
    *ret = (struct compaction){0};
    int rc = lmdb_version_check(error);
    if (rc == 0)
        rc = data_dir_open_existing(path, &dir, error);
    if (rc != 0)
        return rc;
    data_dir_begin_as_owner(&dir);
    rc = rewrite(&dir, ret, error);
    data_dir_end_as_owner(&dir);
    data_dir_close(&dir);
    return error_wrap(error, rc, "cannot compact %s", path);
}
