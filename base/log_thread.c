#include "base/log_thread.h"

#include "base/log_buffer.h"
#include "base/thread.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t filled = PTHREAD_COND_INITIALIZER;
static log_thread_tell_gap *tell_gap;

/* Under the mutex. */
static struct log_buffer buffer;
static bool waiting;          /* The thread, for lines. */
static int next_file = -1;    /* Becomes standard error */
static uint64_t next_file_at; /* behind this byte. */

/* What log_thread_flush() may look at from a signal handler: bytes of lines, and one for each
 * gap. */
static _Atomic uint64_t owed;
static _Atomic uint64_t written;

static _Atomic uint64_t dropped_total;

/* Returns how many lines could not be written. */
static uint64_t write_all(const uint8_t *bytes, size_t length)
{
    while (length > 0) {
        ssize_t done = write(STDERR_FILENO, bytes, length);
        if (done >= 0) {
            bytes += done;
            length -= (size_t)done;
        } else if (errno == EAGAIN) {
            /* Whoever shares the pipe has set it so. */
            struct pollfd ready = {.fd = STDERR_FILENO, .events = POLLOUT};
            poll(&ready, 1, -1);
        } else if (errno != EINTR) {
            break;
        }
    }
    uint64_t failed = 0;
    for (size_t i = 0; i < length; i++)
        failed += bytes[i] == '\n';
    return failed;
}

/* Under the mutex. */
static void note_dropped(uint64_t lines)
{
    if (buffer.dropped == lines)
        atomic_fetch_add(&owed, 1); /* A gap has begun. */
    atomic_fetch_add(&dropped_total, lines);
}

static void change_file_when_due(void)
{
    if (next_file < 0 || buffer.taken < next_file_at)
        return;
    dup2(next_file, STDERR_FILENO);
    close(next_file);
    next_file = -1;
}

/* Waits for something to write. Returns its length, and *ret_settled: how much of what is owed it
 * stands for. */
static size_t next_part(uint8_t part[LOG_PART_BYTES], uint64_t *ret_settled)
{
    for (;;) {
        change_file_when_due();
        size_t length = log_buffer_take(&buffer, next_file < 0 ? UINT64_MAX : next_file_at, part);
        *ret_settled = length;
        if (length > 0)
            return length;
        uint64_t dropped = log_buffer_take_gap(&buffer);
        *ret_settled = 1;
        if (dropped > 0)
            return tell_gap(dropped, part, LOG_PART_BYTES);
        waiting = true;
        pthread_cond_wait(&filled, &mutex);
        waiting = false;
    }
}

static void *thread_main(void *unused)
{
    uint8_t part[LOG_PART_BYTES];
    uint64_t settled;
    uint64_t failed = 0; /* Told as a gap once something can be written. */
    (void)unused;
    prctl(PR_SET_NAME, "log");
    thread_leave_signals();
    pthread_mutex_lock(&mutex);
    for (;;) {
        size_t length = next_part(part, &settled);
        pthread_mutex_unlock(&mutex);
        uint64_t unwritten = write_all(part, length);
        atomic_fetch_add(&written, settled);
        pthread_mutex_lock(&mutex);
        failed += unwritten;
        if (unwritten == 0 && failed > 0) {
            buffer.dropped += failed;
            note_dropped(failed);
            failed = 0;
        }
    }
    return NULL;
}

bool log_thread_start(log_thread_tell_gap *tell)
{
    pthread_t thread;
    tell_gap = tell;
    if (pthread_create(&thread, NULL, thread_main, NULL) != 0)
        return false;
    pthread_detach(thread);
    return true;
}

bool log_thread_put(struct slice line, bool important)
{
    pthread_mutex_lock(&mutex);
    bool put = log_buffer_put(&buffer, line, important);
    if (put)
        atomic_fetch_add(&owed, line.length);
    else
        note_dropped(1);
    bool wakes = waiting;
    waiting = false;
    pthread_mutex_unlock(&mutex);
    if (wakes)
        pthread_cond_signal(&filled);
    return put;
}

void log_thread_change_file(int file)
{
    pthread_mutex_lock(&mutex);
    if (next_file >= 0)
        close(next_file);
    next_file = file;
    next_file_at = buffer.put;
    pthread_mutex_unlock(&mutex);
    pthread_cond_signal(&filled);
}

uint64_t log_thread_dropped(void)
{
    return atomic_load(&dropped_total);
}

void log_thread_flush(int timeout_ms)
{
    uint64_t wanted = atomic_load(&owed);
    for (; timeout_ms > 0 && atomic_load(&written) < wanted; timeout_ms--)
        poll(NULL, 0, 1);
}
