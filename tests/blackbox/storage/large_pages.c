/* large_pages.c - a machine with pages of 16 KiB, for LD_PRELOAD.
 *
 * It reports that size and aligns new mappings to it. Where such a kernel would return EINVAL, it
 * aborts, because callers ignore the result of advice. */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGE = 16384, REAL_PAGE = 4096 };

static uintptr_t aligned(uintptr_t number)
{
    if (number % PAGE != 0)
        abort();
    return number;
}

static uintptr_t round_up(uintptr_t number)
{
    return (number + PAGE - 1) / PAGE * PAGE;
}

long sysconf(int name)
{
    long (*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, "sysconf");
    return name == _SC_PAGESIZE ? PAGE : real(name);
}

void *mmap(void *address, size_t bytes, int protection, int flags, int file, off_t offset)
{
    long at = (long)aligned((uintptr_t)address);
    if (address == NULL) {
        size_t room = round_up(bytes) + PAGE - REAL_PAGE;
        at = syscall(SYS_mmap, 0, room, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (at == -1)
            return MAP_FAILED;
        at = (long)round_up((uintptr_t)at);
        flags |= MAP_FIXED;
    }
    at = syscall(SYS_mmap, at, bytes, protection, flags, file, aligned((uintptr_t)offset));
    return (void *)at; /* NOLINT(performance-no-int-to-ptr) */
}

void *mmap64(void *address, size_t bytes, int protection, int flags, int file, off64_t offset)
{
    return mmap(address, bytes, protection, flags, file, offset);
}

int munmap(void *address, size_t bytes)
{
    return (int)syscall(SYS_munmap, aligned((uintptr_t)address), round_up(bytes));
}

int madvise(void *address, size_t bytes, int advice)
{
    return (int)syscall(SYS_madvise, aligned((uintptr_t)address), bytes, advice);
}

int msync(void *address, size_t bytes, int flags)
{
    return (int)syscall(SYS_msync, aligned((uintptr_t)address), bytes, flags);
}
