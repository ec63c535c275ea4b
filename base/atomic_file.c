#include "base/atomic_file.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct atomic_file named(const char *path, const char *suffix)
{
    size_t size = strlen(path) + strlen(suffix) + 1;
    struct atomic_file file = {.path = path, .temporary = memory_new(size), .fd = -1};
    snprintf(file.temporary, size, "%s%s", path, suffix);
    return file;
}

static int check_created(struct atomic_file *file, struct error *error)
{
    if (file->fd >= 0)
        return 0;
    int rc = error_system(error, errno, "create %s", file->temporary);
    free(file->temporary);
    file->temporary = NULL;
    return rc;
}

int atomic_file_open(const char *path, struct atomic_file *ret, struct error *error)
{
    *ret = named(path, ".XXXXXX");
    ret->fd = mkostemp(ret->temporary, O_CLOEXEC);
    return check_created(ret, error);
}

int atomic_file_write(struct atomic_file *file, struct slice bytes, struct error *error)
{
    while (bytes.length > 0) {
        ssize_t written = write(file->fd, bytes.data, bytes.length);
        if (written < 0 && errno != EINTR)
            return error_system(error, errno, "write %s", file->path);
        if (written > 0)
            bytes = slice_of(bytes.data + written, bytes.length - (size_t)written);
    }
    return 0;
}

static int sync_directory_of(const char *path, struct error *error)
{
    char *copy = memory_text(path);
    int directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = 0;
    if (directory < 0 || fsync(directory) != 0)
        rc = error_system(error, errno, "sync the directory of %s", path);
    if (directory >= 0)
        close(directory);
    free(copy);
    return rc;
}

static void release(struct atomic_file *file)
{
    free(file->temporary);
    file->temporary = NULL;
    close(file->fd);
}

int atomic_file_commit(struct atomic_file *file, struct error *error)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): the file is open. */
    if (fsync(file->fd) != 0)
        return error_system(error, errno, "write %s", file->path);
    if (rename(file->temporary, file->path) != 0)
        return error_system(error, errno, "rename to %s", file->path);
    release(file);
    return sync_directory_of(file->path, error);
}

void atomic_file_close(struct atomic_file *file)
{
    if (file->temporary == NULL)
        return;
    unlink(file->temporary);
    release(file);
}

int atomic_file_replace(const char *path, mode_t mode, struct slice bytes, struct error *error)
{
    struct atomic_file file = named(path, ".new");
    unlink(file.temporary); /* One that was left behind may have another mode. */
    file.fd = open(file.temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    int rc = check_created(&file, error);
    if (rc == 0)
        rc = atomic_file_write(&file, bytes, error);
    if (rc == 0)
        rc = atomic_file_commit(&file, error);
    atomic_file_close(&file);
    return rc;
}
