#include "crash_log.h"

#include "crash_line.h"
#include "loaded_files.h"
#include "signal_stack.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The process ends after this time even if nobody reads its log. Flushing may take a second. */
enum { REPORT_SECONDS = 3 };

static const char *const signal_names[NSIG] = {
    [SIGABRT] = "SIGABRT", [SIGBUS] = "SIGBUS",   [SIGFPE] = "SIGFPE",
    [SIGILL] = "SIGILL",   [SIGSEGV] = "SIGSEGV", [SIGTRAP] = "SIGTRAP",
};

static const char *_Atomic note;
static enum logger_format log_format = LOGGER_TEXT;
static atomic_int first_signal;

void crash_log_set_note(const char *path)
{
    note = path;
}

void crash_log_leave_note(void)
{
    const char *path = note;
    int file = path == NULL ? -1 : open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file >= 0)
        close(file);
}

void crash_log_set_format(enum logger_format format)
{
    log_format = format;
}

/* Bypasses the log's thread, which may be the one that crashed, or wait for a lock of this one. */
static void write_line(const struct crash_line *line)
{
    for (size_t at = 0; at < line->length;) {
        ssize_t done = write(STDERR_FILENO, line->bytes + at, line->length - at);
        if (done >= 0)
            at += (size_t)done;
        else if (errno == EAGAIN)
            poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        else if (errno != EINTR)
            return;
    }
}

static void on_deadline(int unused)
{
    (void)unused;
    signal(first_signal, SIG_DFL);
    raise(first_signal);
    /* The first process of a container is immune to its own signals. */
    _exit(128 + first_signal);
}

static void report(const siginfo_t *info, ucontext_t *context)
{
    struct crash crash = {.signal = signal_names[info->si_signo]};
    struct crash_line line;
    signal(SIGPIPE, SIG_IGN);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_deadline}, NULL);
    alarm(REPORT_SECONDS);
    crash_log_leave_note();
    clock_gettime(CLOCK_REALTIME, &crash.time);
    prctl(PR_GET_NAME, crash.thread);
    stack_trace_read(&crash.trace, info, context);
    crash_line_format(&line, &crash, log_format);
    logger_flush();
    write_line(&line);
}

/* Lets the signal take its default effect when the handler has returned, so that a core file shows
 * the place of the crash. */
static void raise_on_return(int number)
{
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, number);
    pthread_sigmask(SIG_BLOCK, &blocked, NULL);
    signal(number, SIG_DFL);
    raise(number);
}

static void on_crash(int number, siginfo_t *info, void *context)
{
    static thread_local volatile sig_atomic_t crashed_first;
    int none = 0;
    stack_trace_recover();
    if (atomic_compare_exchange_strong(&first_signal, &none, number)) {
        crashed_first = true;
        report(info, context);
    }
    /* Another thread must not end the process before the report is written. */
    while (!crashed_first)
        pause();
    raise_on_return(number);
}

void crash_log_setup(void)
{
    struct sigaction action = {.sa_sigaction = on_crash,
                               .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};
    struct sigaction before;
    signal_stack_setup();
    stack_trace_setup();
    loaded_files_read();
    for (int number = 1; number < NSIG; number++)
        if (signal_names[number] != NULL && sigaction(number, NULL, &before) == 0 &&
            before.sa_handler == SIG_DFL)
            sigaction(number, &action, NULL);
}

/* Replaces the C library's function that assert() calls, also in libraries. */
void __assert_fail(const char *condition, const char *file, unsigned line, const char *function)
{
    LOG_ERROR("node", "an assertion failed: this is a bug", FIELD_TEXT("condition", condition),
              FIELD_TEXT("file", file), FIELD_U64("line", line),
              FIELD_TEXT("function", function != NULL ? function : ""));
    logger_flush();
    abort();
}
