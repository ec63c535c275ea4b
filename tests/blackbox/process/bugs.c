/* bugs.c - makes the thread that gets SIGUSR2 run into the bug that BUG names, for LD_PRELOAD.
 * Compile it without optimization. */
#include <assert.h>
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

static int overflow_stack(int depth)
{
    return overflow_stack(depth + 1) + 1;
}

/* The C library notices this while it holds the lock of the heap. */
static void corrupt_heap(void)
{
    char *block = malloc(5000);
    memset(block, 'A', malloc_usable_size(block) + 16);
    free(block);
}

static void corrupt_stack(void)
{
    memset(__builtin_frame_address(0), 'A', 256);
    *(volatile int *)NULL = 1;
}

static void on_signal(int number)
{
    const char *bug = getenv("BUG");
    void (*volatile callback)(void) = NULL;
    if (strcmp(bug, "null_pointer") == 0)
        *(volatile int *)NULL = number;
    if (strcmp(bug, "null_callback") == 0)
        callback();
    if (strcmp(bug, "stack_overflow") == 0)
        overflow_stack(0);
    if (strcmp(bug, "corrupt_heap") == 0)
        corrupt_heap();
    if (strcmp(bug, "corrupt_stack") == 0)
        corrupt_stack();
    assert(strcmp(bug, "assertion") != 0);
}

__attribute__((constructor)) static void install(void)
{
    signal(SIGUSR2, on_signal);
}
