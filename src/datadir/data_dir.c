#include "src/datadir/data_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Maximum length of the path: the names in the directory must fit, too. */
enum { PATH_BYTES = 4000 };
static_assert(PATH_BYTES + 64 <= PATH_MAX, "the names in it have room");

static int sync_directory(const char *path, struct error *error)
{
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0)
        return error_system(error, errno, "open %s", path);
    int rc = 0;
    if (fsync(descriptor) != 0)
        rc = error_system(error, errno, "sync %s", path);
    close(descriptor);
    return rc;
}

/* Works like mkdir -p, and syncs the parent of every new directory. */
static int make_path(const char *path, struct error *error)
{
    char part[PATH_MAX];
    size_t length = strlen(path);
    for (size_t i = 1; i <= length; i++) {
        if (path[i] != '/' && path[i] != '\0')
            continue;
        memcpy(part, path, i);
        part[i] = '\0';
        if (mkdir(part, 0750) != 0) {
            if (errno == EEXIST)
                continue;
            return error_system(error, errno, "create %s", part);
        }
        char *slash = strrchr(part, '/');
        if (slash == NULL)
            memcpy(part, ".", 2);
        else
            slash[slash == part] = '\0';
        int rc = sync_directory(part, error);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* Turns copy-on-write off for new files in the directory (btrfs). With it, overwriting a block
 * needs free space, and a full disk would stop a node that only delivers. The checksums that btrfs
 * then omits are in our own records. Other file systems refuse the flag. */
static void write_in_place(const char *path)
{
    int flags;
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0)
        return;
    if (ioctl(descriptor, FS_IOC_GETFLAGS, &flags) == 0) {
        flags |= FS_NOCOW_FL;
        ioctl(descriptor, FS_IOC_SETFLAGS, &flags);
    }
    close(descriptor);
}

static int take_lock(const char *path, struct data_dir *dir, struct error *error)
{
    char name[PATH_MAX + 8];
    snprintf(name, sizeof name, "%s/lock", path);
    int descriptor = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (descriptor < 0)
        return error_system(error, errno, "open %s", name);
    if (flock(descriptor, LOCK_EX | LOCK_NB) != 0) {
        int number = errno;
        close(descriptor);
        if (number == EWOULDBLOCK)
            return error_set(error, ERR_LOCKED, "%s is in use by another process", path);
        return error_system(error, number, "lock %s", name);
    }
    dir->lock = descriptor + 1;
    return 0;
}

int data_dir_open(const char *path, struct data_dir *ret_dir, struct error *error)
{
    if (strlen(path) > PATH_BYTES)
        return error_set(error, ERR_TOO_LARGE, "the path of --data-dir is too long");
    struct data_dir dir = {0};
    snprintf(dir.root, sizeof dir.root, "%.4000s", path);
    snprintf(dir.log, sizeof dir.log, "%.4000s/log", path);
    snprintf(dir.store, sizeof dir.store, "%.4000s/store", path);
    snprintf(dir.index, sizeof dir.index, "%.4000s/index", path);
    int rc = make_path(path, error);
    if (rc == 0)
        rc = take_lock(path, &dir, error);
    if (rc == 0 && access(dir.store, F_OK) != 0)
        write_in_place(path);
    if (rc == 0)
        rc = make_path(dir.store, error);
    if (rc != 0) {
        data_dir_close(&dir);
        return rc;
    }
    *ret_dir = dir;
    return 0;
}

bool data_dir_has(const char *path, const char *name)
{
    char full[PATH_MAX + 32];
    snprintf(full, sizeof full, "%s/%s", path, name);
    return access(full, F_OK) == 0;
}

int data_dir_open_existing(const char *path, struct data_dir *ret_dir, struct error *error)
{
    if (!data_dir_has(path, "."))
        return error_set(error, ERR_NOT_FOUND, "%s: %s", path, strerror(errno));
    /* An install has no store between two of its renames. */
    if (!data_dir_has(path, "lock") ||
        !(data_dir_has(path, "store") || data_dir_has(path, "incoming/ready")))
        return error_set(error, ERR_NOT_FOUND, "%s is not a node's data directory", path);
    return data_dir_open(path, ret_dir, error);
}

void data_dir_close(struct data_dir *dir)
{
    if (dir->lock > 0)
        close(dir->lock - 1);
    dir->lock = 0;
}

static uint64_t file_bytes_in(const char *path)
{
    DIR *folder = opendir(path);
    struct stat status;
    uint64_t bytes = 0;
    if (folder == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): the folder is open. */
        if (fstatat(dirfd(folder), entry->d_name, &status, 0) == 0 && S_ISREG(status.st_mode))
            bytes += (uint64_t)status.st_size;
    closedir(folder);
    return bytes;
}

uint64_t data_dir_state_bytes(const struct data_dir *dir)
{
    char segments[PATH_MAX + 8];
    snprintf(segments, sizeof segments, "%s/log", dir->log);
    return file_bytes_in(segments) + file_bytes_in(dir->store) + file_bytes_in(dir->index);
}

/* ---- Files that root has created ---- */

static int give_folder(int folder, const struct stat *owner);

/* Returns an errno. The owner may have put anything there, so this follows no link, stays on the
 * file system, and skips files that also have a name elsewhere. */
static int give_entry(int folder, const char *name, const struct stat *owner)
{
    struct stat status;
    int entry = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (entry < 0)
        return errno;
    int number = fstat(entry, &status) == 0 ? 0 : errno;
    bool ours = number == 0 && status.st_dev == owner->st_dev &&
                (S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && status.st_nlink == 1));
    if (ours && status.st_uid == 0 &&
        fchownat(entry, "", owner->st_uid, owner->st_gid, AT_EMPTY_PATH) != 0)
        number = errno;
    if (ours && number == 0 && S_ISDIR(status.st_mode))
        number = give_folder(entry, owner);
    close(entry);
    return number;
}

static int give_folder(int folder, const struct stat *owner)
{
    struct dirent **names;
    int count = scandirat(folder, ".", &names, NULL, NULL);
    int number = count < 0 ? errno : 0;
    for (int i = 0; i < count; i++) {
        const char *name = names[i]->d_name;
        if (number == 0 && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
            strcmp(name, "lost+found") != 0)
            number = give_entry(folder, name, owner);
        free(names[i]);
    }
    if (count >= 0)
        free(names);
    return number;
}

int data_dir_give_to_owner(const struct data_dir *dir, struct error *error)
{
    struct stat owner;
    if (geteuid() != 0 || dir->lock == 0)
        return 0;
    int folder = open(dir->root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int number = 0;
    if (folder < 0 || fstat(folder, &owner) != 0)
        number = errno;
    else if (owner.st_uid != 0)
        number = give_folder(folder, &owner);
    if (folder >= 0)
        close(folder);
    return number == 0
               ? 0
               : error_system(error, number, "give the files in %.200s to its owner", dir->root);
}

static void act_as_self(void)
{
    setfsuid(geteuid());
    setfsgid(getegid());
}

void data_dir_begin_as_owner(const struct data_dir *dir)
{
    struct stat owner;
    if (geteuid() != 0 || stat(dir->root, &owner) != 0 || owner.st_uid == 0 ||
        data_dir_give_to_owner(dir, NULL) != 0)
        return;
    setfsgid(owner.st_gid);
    setfsuid(owner.st_uid);
    /* The owner of a container's volume may be unable to reach it by the host's path. */
    if (stat(dir->store, &owner) != 0)
        act_as_self();
}

void data_dir_end_as_owner(const struct data_dir *dir)
{
    act_as_self();
    (void)data_dir_give_to_owner(dir, NULL);
}
