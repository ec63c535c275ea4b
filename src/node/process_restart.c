#include "process_restart.h"

#include "base/logger.h"
#include "base/memory.h"
#include "base/thread.h"

#include <signal.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <ucontext.h>
#include <unistd.h>

static const char own_program[] = "/proc/self/exe";
static char **arguments;

void process_save_arguments(int argc, char **argv)
{
    arguments = memory_new_zeroed((size_t)argc + 1, sizeof *arguments);
    for (int i = 0; i < argc; i++)
        arguments[i] = memory_text(argv[i]);
    /* A restarted process would be named `exe`, after the link. */
    prctl(PR_SET_NAME, "postoffice");
}

/* Blocks the signal in this thread and raises it again. Once all threads block it, it stays
 * pending, also across execv(). */
static void pass_on(int number, siginfo_t *info, void *context)
{
    ucontext_t *interrupted = context;
    (void)info;
    for (int i = 0; i < PROCESS_SIGNALS; i++)
        sigaddset(&interrupted->uc_sigmask, process_signals[i]);
    kill(getpid(), number);
}

void process_hold_signals(void)
{
    struct sigaction action = {.sa_sigaction = pass_on, .sa_flags = SA_RESTART | SA_SIGINFO};
    for (int i = 0; i < PROCESS_SIGNALS; i++)
        sigaction(process_signals[i], &action, NULL);
    /* The handler is for other threads. ThreadSanitizer gives it a copy of the mask, so this one
     * would raise the signal for ever. */
    thread_leave_signals();
}

void process_restart(void)
{
    logger_flush();
    thread_leave_signals();
    execv(own_program, arguments);
    LOG_ERROR("node", "the process cannot restart itself: start the node again");
}

bool process_was_restarted(void)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel gives an address. */
    const char *program = (const char *)getauxval(AT_EXECFN);
    return program != NULL && strcmp(program, own_program) == 0;
}
