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
    WAIT_MS = 5000,       /* For a writer to open the pipe. */
    WRITE_MS = 60 * 1000, /* For it to finish, which may need a key service or a person. */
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
    bool is_left_open; /* The last writer has not closed the pipe. */
};

struct reading {
    int source;
    int file;
    size_t total;
    bool waits_for_ever;
    bool needs_end;    /* Only the writer's close completes the content. */
    bool is_left_open; /* As in struct copy. */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t was_read = PTHREAD_COND_INITIALIZER;
static struct copy *copies;
static bool has_begun;
static _Atomic bool has_ended;
static thread_local bool is_patient;

void pipe_copy_begin(bool is_first_start)
{
    has_begun = true;
    is_patient = is_first_start;
}

void pipe_copy_started(void)
{
    is_patient = false;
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

/* Moves what is waiting in the pipe. Returns ERR_END if it has no writer. */
static int move_part(struct reading *reading, struct error *error)
{
    char part[4096];
    ssize_t length = read(reading->source, part, sizeof part);
    if (length < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : error_system(error, errno, "read the pipe");
    if (length == 0)
        return ERR_END;
    bool is_kept = write(reading->file, part, (size_t)length) == length;
    explicit_bzero(part, sizeof part);
    reading->total += (size_t)length;
    if (!is_kept)
        return error_set(error, ERR_NO_MEMORY, "no memory for the content of the pipe");
    return reading->total > BYTES_MAX
               ? error_set(error, ERR_TOO_LARGE, "the pipe has too much data")
               : 0;
}

static int no_writer(struct error *error)
{
    return error_set(error, ERR_END,
                     "nobody has written to the pipe again within %d seconds: start the node "
                     "again, together with the pipe's writer",
                     WAIT_MS / 1000);
}

/* Returns ERR_END if no writer has come. Until one has, poll() reports nothing for a named pipe, and
 * read() reports its end. */
static int move_all(struct reading *reading, struct error *error)
{
    uint64_t begun_ms = clock_ms(), heard_ms = begun_ms;
    for (;;) {
        struct pollfd source = {.fd = reading->source, .events = POLLIN};
        bool is_ready = poll(&source, 1, POLL_MS) > 0;
        uint64_t now_ms = clock_ms(), waited_ms = reading->waits_for_ever ? 0 : now_ms - begun_ms;
        int rc = is_ready || waited_ms >= WAIT_MS ? move_part(reading, error) : 0;
        bool is_empty = reading->total == 0;
        heard_ms = is_ready ? now_ms : heard_ms;
        if (rc == ERR_END && is_empty && !reading->waits_for_ever && is_unnamed(reading->source))
            return error_set(error, ERR_END, "the pipe cannot be read twice: start the node again");
        if (is_empty && waited_ms >= WAIT_MS && (rc == ERR_END ? !is_ready : reading->is_left_open))
            return no_writer(error);
        if (rc != 0 || (!reading->needs_end && !is_empty && now_ms - heard_ms >= WAIT_MS)) {
            reading->is_left_open = rc == 0;
            return rc == ERR_END ? 0 : rc;
        }
        if (has_ended || is_told_to_stop())
            return error_set(error, ERR_END, "stopped while waiting for the pipe's writer");
        if (waited_ms >= WRITE_MS)
            return error_set(error, ERR_UNAVAILABLE,
                             "the pipe's writer has not finished within %d seconds",
                             WRITE_MS / 1000);
    }
}

/* Leaves the content in reading->file, unless it fails. */
static int read_pipe(const char *path, struct reading *reading, struct error *error)
{
    reading->file = memfd_create("pipe", MFD_CLOEXEC);
    reading->source = reading->file < 0 ? -1 : open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int rc = reading->source < 0 ? error_system(error, errno, "open the pipe")
                                 : move_all(reading, error);
    if (reading->source >= 0)
        close(reading->source);
    if (rc != 0 && reading->file >= 0)
        close(reading->file);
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

/* Two readers would each get a part of the content, so the second waits for the first one's. Returns
 * whether the caller is to read. Needs the mutex. */
static bool claim(struct copy *copy)
{
    bool has_waited = copy->is_being_read;
    while (copy->is_being_read)
        pthread_cond_wait(&was_read, &mutex);
    copy->is_being_read = !has_waited || copy->file < 0;
    return copy->is_being_read;
}

static const char *renew(const char *path, bool needs_end, struct error *error)
{
    struct error failure = {0};
    if (!has_begun || !file_stamp(path).is_pipe)
        return path;
    pthread_mutex_lock(&mutex);
    struct copy *copy = copy_of(path);
    bool is_claimed = claim(copy), is_new = copy->file < 0;
    struct reading reading = {.waits_for_ever = is_new && is_patient,
                              .needs_end = needs_end,
                              .is_left_open = copy->is_left_open};
    pthread_mutex_unlock(&mutex);
    if (!is_claimed)
        return copy->path;
    if (is_new)
        LOG_INFO("node", "reading a pipe", FIELD_TEXT("file", path));
    int rc = read_pipe(path, &reading, &failure);
    pthread_mutex_lock(&mutex);
    if (rc == 0)
        replace(copy, reading.file);
    copy->is_left_open = reading.is_left_open;
    copy->is_being_read = false;
    pthread_cond_broadcast(&was_read);
    pthread_mutex_unlock(&mutex);
    if (rc != 0 && (is_new || rc != ERR_END)) {
        error_set(error, ERR_INVALID, "%s", failure.text);
        return NULL;
    }
    if (rc != 0)
        LOG_INFO("node", "a pipe has given nothing new; keeping what was read",
                 FIELD_TEXT("file", path));
    return copy->path;
}

const char *pipe_copy_renew(const char *path, struct error *error)
{
    return renew(path, true, error);
}

const char *pipe_copy_renew_single(const char *path, struct error *error)
{
    return renew(path, false, error);
}

const char *pipe_copy_path(const char *path, struct error *error)
{
    if (!has_begun || !file_stamp(path).is_pipe)
        return path;
    pthread_mutex_lock(&mutex);
    const struct copy *copy = copy_of(path);
    bool has_content = copy->file >= 0;
    pthread_mutex_unlock(&mutex);
    return has_content ? copy->path : pipe_copy_renew(path, error);
}
