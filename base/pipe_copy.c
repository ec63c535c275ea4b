#include "base/pipe_copy.h"

#include "base/clock.h"
#include "base/file_watch.h"
#include "base/logger.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
    WAIT_MS = 5000,
    POLL_MS = 100,
    BYTES_MAX = 256 * 1024 * 1024, /* Stops an endless writer. Each reader has a lower limit. */
};

/* There is one for each pipe that the configuration has named, until the process ends. */
struct copy {
    struct copy *next;
    char *pipe_path;
    int file; /* The content; -1: none yet. */
    char path[32];
    bool is_being_read;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct copy *copies;
static bool has_begun;
static _Atomic bool has_ended;
static _Thread_local bool is_patient;

void pipe_copy_begin(bool is_first_start)
{
    has_begun = true;
    is_patient = is_first_start;
}

void pipe_copy_end(void)
{
    has_ended = true;
}

/* ---- Reading a pipe ---- */

static bool is_told_to_stop(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

/* Such a pipe, as from the shell's <(...), reads as empty once its writer has gone. */
static bool is_unnamed(int source)
{
    struct statfs system;
    return fstatfs(source, &system) == 0 && system.f_type == PIPEFS_MAGIC;
}

/* Moves what is waiting in the pipe. Returns ERR_END when the writer has closed it. */
static int move_part(int source, int file, size_t *total, struct error *error)
{
    char part[4096];
    ssize_t length = read(source, part, sizeof part);
    if (length < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : error_system(error, errno, "read the pipe");
    if (length == 0)
        return ERR_END;
    bool is_kept = write(file, part, (size_t)length) == length;
    explicit_bzero(part, sizeof part);
    *total += (size_t)length;
    if (!is_kept)
        return error_set(error, ERR_NO_MEMORY, "no memory for the content of the pipe");
    return *total > BYTES_MAX ? error_set(error, ERR_TOO_LARGE, "the pipe has too much data") : 0;
}

/* poll() reports nothing for a named pipe until a writer has come. */
static int move_all(int source, int file, bool waits_for_ever, struct error *error)
{
    uint64_t until_ms = waits_for_ever ? UINT64_MAX : clock_ms() + WAIT_MS;
    size_t total = 0;
    int rc = 0;
    while (rc == 0) {
        if (poll(&(struct pollfd){.fd = source, .events = POLLIN}, 1, POLL_MS) > 0)
            rc = move_part(source, file, &total, error);
        else if (has_ended || (waits_for_ever && is_told_to_stop()))
            rc = error_set(error, ERR_CANCELLED, "stopped while waiting for the pipe's writer");
        if (rc == 0 && clock_ms() >= until_ms)
            rc = error_set(error, ERR_UNAVAILABLE,
                           "nobody has written to the pipe again within %d seconds: start the "
                           "node again, together with the pipe's writer",
                           WAIT_MS / 1000);
    }
    if (rc == ERR_END && total == 0 && !waits_for_ever && is_unnamed(source))
        return error_set(error, ERR_UNAVAILABLE,
                         "the pipe cannot be read twice: start the node again");
    return rc == ERR_END ? 0 : rc;
}

static int read_pipe(const char *path, bool waits_for_ever, int *ret_file, struct error *error)
{
    int file = memfd_create("pipe", MFD_CLOEXEC);
    int source = file < 0 ? -1 : open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int rc = source < 0 ? error_system(error, errno, "open the pipe")
                        : move_all(source, file, waits_for_ever, error);
    if (source >= 0)
        close(source);
    if (rc == 0)
        *ret_file = file;
    else if (file >= 0)
        close(file);
    return rc;
}

/* ---- The copies ---- */

/* Needs the mutex. */
static struct copy *copy_of(const char *path)
{
    for (struct copy *each = copies; each != NULL; each = each->next)
        if (strcmp(each->pipe_path, path) == 0)
            return each;
    struct copy *copy = memory_new(sizeof *copy);
    *copy = (struct copy){.next = copies, .pipe_path = memory_text(path), .file = -1};
    copies = copy;
    return copy;
}

/* Keeps the descriptor's number, and so the path. Who has opened the old content keeps that. */
static void replace(struct copy *copy, int file)
{
    if (copy->file >= 0) {
        (void)dup3(file, copy->file, O_CLOEXEC);
        close(file);
        return;
    }
    copy->file = file;
    snprintf(copy->path, sizeof copy->path, "/proc/self/fd/%d", file);
}

/* Two readers would each get a part of the content. So the second takes the old copy, or waits for
 * the first one if there is none. Needs the mutex. */
static bool claim(struct copy *copy)
{
    while (copy->is_being_read && copy->file < 0) {
        pthread_mutex_unlock(&mutex);
        uv_sleep(POLL_MS);
        pthread_mutex_lock(&mutex);
        if (copy->file >= 0)
            return false;
    }
    if (copy->is_being_read)
        return false;
    copy->is_being_read = true;
    return true;
}

const char *pipe_copy_renew(const char *path, struct error *error)
{
    struct error failure = {0};
    int file = -1;
    if (!has_begun || !file_stamp(path).is_pipe)
        return path;
    pthread_mutex_lock(&mutex);
    struct copy *copy = copy_of(path);
    bool is_claimed = claim(copy), is_new = copy->file < 0;
    pthread_mutex_unlock(&mutex);
    if (!is_claimed)
        return copy->path;
    if (is_new)
        LOG_INFO("node", "reading a pipe", FIELD_TEXT("file", path));
    int rc = read_pipe(path, is_new && is_patient, &file, &failure);
    pthread_mutex_lock(&mutex);
    if (rc == 0)
        replace(copy, file);
    copy->is_being_read = false;
    pthread_mutex_unlock(&mutex);
    if (rc != 0 && is_new) {
        error_set(error, ERR_INVALID, "%s", failure.text);
        return NULL;
    }
    if (rc != 0)
        LOG_INFO("node", "a pipe has given nothing new; keeping what was read",
                 FIELD_TEXT("file", path));
    return copy->path;
}

const char *pipe_copy_path(const char *path)
{
    if (!has_begun || path == NULL || !file_stamp(path).is_pipe)
        return path;
    pthread_mutex_lock(&mutex);
    const struct copy *copy = copy_of(path);
    const char *found = copy->file >= 0 ? copy->path : path;
    pthread_mutex_unlock(&mutex);
    return found;
}
