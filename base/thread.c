#include "base/thread.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>

const int process_signals[PROCESS_SIGNALS] = {SIGTERM, SIGINT, SIGHUP};

static void mask_signals(int how)
{
    sigset_t signals;
    sigemptyset(&signals);
    for (int i = 0; i < PROCESS_SIGNALS; i++)
        sigaddset(&signals, process_signals[i]);
    pthread_sigmask(how, &signals, NULL);
}

void thread_leave_signals(void)
{
    mask_signals(SIG_BLOCK);
}

void thread_take_signals(void)
{
    mask_signals(SIG_UNBLOCK);
}

void thread_give_way(const char *name, int niceness)
{
    prctl(PR_SET_NAME, name);
    /* On Linux, 0 is the calling thread. */
    setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + niceness);
}
