/* kill_at_step.c - kills the process before one of its steps on disk, for LD_PRELOAD.
 *
 * KILL_AT_STEP names a file with a 32-bit count, which each step lowers. The count is in a file so
 * that it goes on when the process restarts in place. */
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static atomic_int *steps_left;

__attribute__((constructor)) static void map_count(void)
{
    const char *path = getenv("KILL_AT_STEP");
    int file = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    steps_left = mmap(NULL, sizeof *steps_left, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (steps_left == MAP_FAILED)
        abort();
    close(file);
}

/* Stands for the function of this name in the C library. */
#define STEP(name, parameters, arguments)                                                          \
    int name parameters                                                                            \
    {                                                                                              \
        int(*real) parameters;                                                                     \
        *(void **)&real = dlsym(RTLD_NEXT, #name);                                                 \
        if (atomic_fetch_sub(steps_left, 1) == 1)                                                  \
            kill(getpid(), SIGKILL);                                                               \
        return real arguments;                                                                     \
    }

STEP(rename, (const char *from, const char *to), (from, to))
STEP(renameat, (int a, const char *from, int b, const char *to), (a, from, b, to))
STEP(unlink, (const char *path), (path))
STEP(unlinkat, (int folder, const char *path, int flags), (folder, path, flags))
STEP(remove, (const char *path), (path))
STEP(mkdir, (const char *path, mode_t mode), (path, mode))
STEP(mkdirat, (int folder, const char *path, mode_t mode), (folder, path, mode))
STEP(fsync, (int file), (file))
STEP(fdatasync, (int file), (file))
