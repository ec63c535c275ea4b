#include "map_fault.h"

#include "base/thread.h"
#include "crash_log.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Finding the file and logging take milliseconds; flushing the log may take a second. */
enum { WATCHER_MS = 5000 };

static void (*die)(void *context, const struct error *fault);
static void *die_context;
static struct sigaction before;
static sem_t fault_reported;
static _Atomic uintptr_t address; /* Of the first fault; 0: none. */
static atomic_bool outside_store; /* The fault was not in a file of LMDB. */

static void on_fault(int number, siginfo_t *info, void *unused)
{
    int saved = errno;
    uintptr_t none = 0;
    (void)unused;
    crash_log_leave_note();
    if (info->si_code == BUS_ADRERR) {
        if (atomic_compare_exchange_strong(&address, &none, (uintptr_t)info->si_addr))
            sem_post(&fault_reported);
        for (int i = 0; i < WATCHER_MS && !atomic_load(&outside_store); i++)
            poll(NULL, 0, 1);
        if (!atomic_load(&outside_store))
            _exit(1);
    }
    /* The failed instruction runs again and raises the signal again. A signal that another process
     * has sent must be raised here. */
    sigaction(SIGBUS, &before, NULL);
    if (info->si_code <= 0)
        raise(number);
    errno = saved;
}

/* Describes the fault if the address lies in this line of /proc/self/maps and the line is a file of
 * LMDB. */
static bool describe(const char *line, uintptr_t at, struct error *fault)
{
    uintptr_t start;
    uintptr_t end;
    uint64_t offset;
    int path = 0;
    if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " %*s %" SCNx64 " %*s %*s %n", &start, &end, &offset,
               &path) != 3 ||
        path == 0 || at < start || at >= end || strstr(line + path, ".mdb") == NULL)
        return false;
    error_set(fault, ERR_IO,
              "%.*s at offset %" PRIu64
              ": the disk has failed or is full, or the file was cut (SIGBUS)",
              (int)strcspn(line + path, "\n"), line + path, offset + (at - start));
    return true;
}

static bool find_file(uintptr_t at, struct error *fault)
{
    char *line = NULL;
    size_t size = 0;
    bool found = false;
    FILE *maps = fopen("/proc/self/maps", "re");
    if (maps == NULL)
        return false;
    while (!found && getline(&line, &size, maps) > 0)
        found = describe(line, at, fault);
    free(line);
    fclose(maps);
    return found;
}

/* Takes locks of the log and of the heap. The thread that faulted holds neither: both read no
 * memory map while they hold theirs. */
static void *watcher_main(void *unused)
{
    struct error fault;
    (void)unused;
    prctl(PR_SET_NAME, "map-fault");
    thread_leave_signals();
    while (sem_wait(&fault_reported) != 0)
        ;
    if (find_file(atomic_load(&address), &fault))
        die(die_context, &fault);
    atomic_store(&outside_store, true);
    return NULL;
}

int map_fault_watch(void (*on_die)(void *context, const struct error *fault), void *context,
                    struct error *error)
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    pthread_t thread;
    die = on_die;
    die_context = context;
    sem_init(&fault_reported, 0, 0);
    int number = pthread_create(&thread, NULL, watcher_main, NULL);
    if (number != 0)
        return error_system(error, number, "start a thread");
    pthread_detach(thread);
    sigaction(SIGBUS, &action, &before);
    return 0;
}
