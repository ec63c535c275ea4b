#include "src/join/outdated.h"

#include "raft/log/log_recovery.h"
#include "raft/log/vote.h"
#include "src/datadir/address_file.h"
#include "src/datadir/install.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- The mark ---- */

static struct state_id state_of(const struct join_request *request)
{
    return (struct state_id){.raft_id = request->raft_id, .last_index = request->last_index};
}

static struct state_id read_mark(const struct data_dir *dir)
{
    struct address_file file;
    struct state_id mark = {0};
    char *rest = NULL;
    if (address_file_read(dir, ADDRESS_FILE_OUTDATED, &file)) {
        mark.raft_id = strtoull(file.reason, &rest, 10);
        mark.last_index = strtoull(rest, NULL, 10);
    }
    return mark;
}

int outdated_mark(const struct data_dir *dir, struct state_id state, struct error *error)
{
    struct address_file file = {0};
    snprintf(file.reason, sizeof file.reason, "%" PRIu64 " %" PRIu64, state.raft_id,
             state.last_index);
    return address_file_write(dir, ADDRESS_FILE_OUTDATED, &file, error);
}

void outdated_unmark(const struct data_dir *dir)
{
    struct address_file file;
    (void)address_file_take(dir, ADDRESS_FILE_OUTDATED, &file);
}

bool outdated_is_marked(const struct data_dir *dir, const struct join_request *request)
{
    return in_place_is_marked(state_of(request), read_mark(dir));
}

/* ---- The old state ---- */

/* Deleting frees neither a file's holes, nor a file that has another name. */
static uint64_t deletable_bytes(const char *root, const char *name)
{
    char path[PATH_MAX];
    struct stat file;
    uint64_t bytes = 0;
    snprintf(path, sizeof path, "%.4020s/%s", root, name);
    DIR *folder = opendir(path);
    if (folder == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): the folder is open. */
        if (fstatat(dirfd(folder), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(file.st_mode) && file.st_nlink == 1)
            bytes += (uint64_t)file.st_blocks * S_BLKSIZE;
    closedir(folder);
    return bytes;
}

static struct state_id read_closed_log(const char *root, const struct vote *vote)
{
    char path[PATH_MAX];
    struct state_id state = {0};
    struct log_found found = {0};
    snprintf(path, sizeof path, "%.4020s/log/log", root);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return state;
    if (log_inspect(directory, vote->log_id, UINT64_MAX, &found, NULL) == 0)
        state = (struct state_id){.raft_id = vote_raft_id(vote),
                                  .last_index = found.base.index + found.count};
    log_found_close(&found);
    close(directory);
    return state;
}

struct in_place outdated_inspect(const struct data_dir *dir, const struct join_request *request,
                                 uint64_t log_id)
{
    struct in_place now = {.has_left = request->empty, .mark = read_mark(dir)};
    char root[PATH_MAX];
    char path[PATH_MAX];
    struct vote vote;
    snprintf(root, sizeof root, "%.4000s%s", dir->root, now.has_left ? "/set-aside" : "");
    snprintf(path, sizeof path, "%.4020s/log", root);
    if (!vote_peek(path, &vote))
        return now;
    now.is_same_cluster = vote.log_id == log_id;
    now.old = now.has_left ? read_closed_log(root, &vote) : state_of(request);
    /* The search index does not count, because the new store needs one, too. */
    if (install_check_movable(dir, NULL) == 0)
        now.old_bytes = deletable_bytes(root, "store") + deletable_bytes(root, "log/log");
    return now;
}
