#include "atomic_file.h"

#include "base/memory.h"
#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The temporary file that the signal handler deletes, or NULL. */
static const char *volatile unfinished;

static void on_signal(int number)
{
    const char *temporary = unfinished;
    if (temporary != NULL)
        unlink(temporary);
    signal(number, SIG_DFL);
    raise(number);
}

static void delete_on_signal(const char *temporary)
{
    unfinished = temporary;
    for (unsigned i = 0; i < PROCESS_SIGNALS; i++)
        signal(process_signals[i], temporary == NULL ? SIG_DFL : on_signal);
}

int atomic_file_open(const char *path, struct atomic_file *ret, struct error *error)
{
    struct stat status;
    *ret = (struct atomic_file){.path = path, .file = STDOUT_FILENO};
    if (strcmp(path, "-") == 0)
        return 0;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode))
        return error_set(error, ERR_INVALID, "%s exists and is not a regular file", path);
    size_t size = strlen(path) + sizeof ".XXXXXX";
    ret->temporary = memory_new(size);
    snprintf(ret->temporary, size, "%s.XXXXXX", path);
    thread_leave_signals(); /* Blocks signals until the handler is installed. */
    ret->file = mkostemp(ret->temporary, O_CLOEXEC);
    int rc = ret->file >= 0 ? 0 : error_system(error, errno, "make %s", ret->temporary);
    if (rc == 0)
        delete_on_signal(ret->temporary);
    thread_take_signals();
    if (rc == 0)
        return 0;
    free(ret->temporary);
    ret->temporary = NULL;
    return rc;
}

int atomic_file_write(struct atomic_file *file, struct slice bytes, struct error *error)
{
    while (bytes.length > 0) {
        ssize_t written = write(file->file, bytes.data, bytes.length);
        if (written < 0 && errno != EINTR)
            return error_system(error, errno, "write %s", file->path);
        if (written > 0)
            bytes = slice_of(bytes.data + written, bytes.length - (size_t)written);
    }
    return 0;
}

int sync_parent_directory(const char *path, struct error *error)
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

int atomic_file_commit(struct atomic_file *file, struct error *error)
{
    if (file->temporary == NULL)
        return 0;
    if (fsync(file->file) != 0)
        return error_system(error, errno, "write %s", file->path);
    if (rename(file->temporary, file->path) != 0)
        return error_system(error, errno, "rename to %s", file->path);
    delete_on_signal(NULL);
    free(file->temporary);
    file->temporary = NULL;
    close(file->file);
    return sync_parent_directory(file->path, error);
}

void atomic_file_close(struct atomic_file *file)
{
    if (file->temporary == NULL)
        return;
    unlink(file->temporary);
    delete_on_signal(NULL);
    free(file->temporary);
    file->temporary = NULL;
    close(file->file);
}
