#include "src/offline/old_log.h"

#include "raft/cluster/cluster_dir.h"
#include "raft/log/disk.h"

#include <fcntl.h>
#include <raft.h>
#include <stdio.h>
#include <unistd.h>

enum { READ_ENTRIES = 64 };

int old_log_open(const struct data_dir *dir, uint64_t log_id, uint64_t applied_index,
                 struct old_log *old, struct error *ret_fault)
{
    char path[PATH_MAX + 8];
    *old = (struct old_log){.directory = -1};
    snprintf(path, sizeof path, "%s/log", dir->log);
    int rc = disk_open_directory(AT_FDCWD, path, false, &old->directory, ret_fault);
    if (rc == 0)
        rc = log_salvage(old->directory, log_id, applied_index, &old->found, ret_fault);
    return rc;
}

void old_log_close(struct old_log *old)
{
    log_recovery_close(&old->found);
    if (old->directory >= 0)
        close(old->directory);
}

uint64_t old_log_reach(const struct old_log *old, uint64_t applied_index)
{
    const struct positions *positions = &old->found.positions;
    return positions->base_index <= applied_index ? positions_last(positions) : 0;
}

struct log_base old_log_base(const struct old_log *old, uint64_t index)
{
    const struct log_found *found = &old->found.found;
    struct log_base base = found->base;
    for (size_t i = 0; i < found->count && base.index < index; i++)
        base = log_base_after(&base, &found->entries[i]);
    return base;
}

bool old_log_members(const struct old_log *old, struct raft_configuration *ret)
{
    const struct buffer *bytes = old_log_base(old, UINT64_MAX).configuration;
    if (bytes == NULL)
        return false;
    const struct raft_buffer buffer = {.base = (void *)bytes->data, .len = bytes->length};
    return raft_configuration_decode(&buffer, ret) == 0;
}

unsigned old_log_count_members(const struct old_log *old)
{
    struct raft_configuration configuration;
    if (!old_log_members(old, &configuration))
        return 0;
    unsigned count = configuration.n;
    raft_configuration_close(&configuration);
    return count;
}

static struct log_read *read_entries(const struct old_log *old, uint64_t first, uint64_t last)
{
    const struct positions *positions = &old->found.positions;
    size_t count = (size_t)(last - first + 1);
    struct log_read *read = log_read_new(first, count < READ_ENTRIES ? count : READ_ENTRIES);
    for (size_t i = 0; i < read->count; i++)
        read->positions[i] = *positions_find(positions, first + i);
    log_read_now(old->directory, read);
    return read;
}

static int apply_read(struct store *store, const struct log_read *read, struct error *error)
{
    int rc = 0;
    for (size_t i = 0; i < read->count && rc == 0; i++) {
        const struct entry *entry = &read->entries[i];
        struct arena arena = {0};
        struct command_result *results;
        uint32_t count;
        if (entry->type == ENTRY_COMMAND)
            rc = store_apply(store, entry->index, entry->payload, &arena, &results, &count, error);
        arena_close(&arena);
    }
    return rc;
}

int old_log_apply(const struct old_log *old, struct store *store, uint64_t commit_bytes,
                  uint64_t *last_index, struct error *ret_fault, struct error *error)
{
    uint64_t next = store_applied_index(store) + 1;
    int rc = 0;
    while (rc == 0 && next <= *last_index) {
        struct log_read *read = read_entries(old, next, *last_index);
        if (read->error.code != 0) {
            *ret_fault = read->error;
            (void)log_read_keep(read);
            *last_index = next + read->count - 1;
        }
        rc = apply_read(store, read, error);
        if (rc == 0 && store_pending_bytes(store) >= commit_bytes)
            rc = store_commit(store, error);
        next += read->count;
        log_read_free(read);
    }
    return rc;
}

/* ---- Copying ---- */

static void ignore_wake(void *context)
{
    (void)context;
}

/* log_poll() returns a write's error, too. */
static void ignore_written(void *context, struct log_write *write)
{
    (void)context;
    (void)write;
}

/* One entry at a time, because a log without threads has only one segment ready. */
static int copy_entry(const struct old_log *old, struct log *log, struct log_base *base,
                      struct error *error)
{
    const struct log_found *found = &old->found.found;
    struct log_read *read = read_entries(old, base->index + 1, base->index + 1);
    struct entry *listed = &found->entries[base->index - found->base.index];
    /* A change must fill its buffer, and one that was read shares it with its record's header. */
    struct entry *entry = listed->type == ENTRY_CHANGE ? listed : read->entries;
    struct log_place place;
    struct log_write write = {.base = *base, .count = 1, .entries = entry, .places = &place};
    int rc = read->error.code;
    if (rc == 0) {
        log_append(log, &write);
        log_work(log, false);
        rc = log_poll(log, error);
    } else {
        *error = read->error;
    }
    if (rc != 0 && log_no_space(log))
        rc = error_set(error, ERR_NO_SPACE, "the disk has no space for another segment");
    log_read_free(read);
    *base = log_base_after(base, listed);
    return rc;
}

int old_log_copy_rest(const struct old_log *old, const struct cluster_dir_seed *seed,
                      const char *directory, struct error *error)
{
    char path[PATH_MAX + 8];
    struct log *log = NULL;
    struct log_found found = {0};
    struct log_base base = seed->base;
    struct log_options options = {.log_id = seed->vote.log_id,
                                  .segment_bytes = seed->segment_bytes,
                                  .threadless = true,
                                  .wake = ignore_wake,
                                  .written = ignore_written};
    snprintf(path, sizeof path, "%s/log", directory);
    int rc = disk_open_directory(AT_FDCWD, path, false, &options.directory, error);
    if (rc != 0)
        return rc;
    rc = log_open(&options, &log, &found, error);
    if (rc == 0)
        rc = log_start(log, error);
    while (rc == 0 && base.index < positions_last(&old->found.positions))
        rc = copy_entry(old, log, &base, error);
    log_close(log);
    log_found_close(&found);
    close(options.directory);
    return rc;
}
