#include "crash_log.h"

#include "base/logger.h"

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static const char *_Atomic note;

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

/* Runs once: the signal is raised again, and then has its default effect. */
static void on_crash(int number)
{
    crash_log_leave_note();
    logger_flush();
    raise(number);
}

void crash_log_setup(void)
{
    static const int numbers[] = {SIGABRT, SIGSEGV, SIGILL, SIGFPE};
    struct sigaction action = {.sa_handler = on_crash, .sa_flags = (int)SA_RESETHAND};
    struct sigaction before;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL)
            sigaction(numbers[i], &action, NULL);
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
