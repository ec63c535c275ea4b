#include "signal_stack.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>

#ifdef POSTOFFICE_SANITIZED

void signal_stack_setup(void)
{
}

#else

/* Enough for nested signals with the largest sets of registers. Unused pages cost no memory. */
enum { STACK_BYTES = 128 * 1024 };

struct start {
    void *(*run)(void *argument);
    void *argument;
};

/* Returns NULL if there is no memory. Handlers then use the thread's ordinary stack. */
static void *add_stack(void)
{
    void *stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED)
        return NULL;
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = STACK_BYTES}, NULL);
    return stack;
}

static void remove_stack(void *variable)
{
    void *stack = *(void **)variable;
    if (stack != NULL && sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL) == 0)
        munmap(stack, STACK_BYTES);
}

static void *run_thread(void *taken)
{
    struct start start = *(struct start *)taken;
    void *stack = add_stack();
    void *result;
    free(taken);
    pthread_cleanup_push(remove_stack, &stack);
    result = start.run(start.argument);
    pthread_cleanup_pop(1);
    return result;
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*routine)(void *),
                   void *arg)
{
    typeof(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
    struct start *start = malloc(sizeof *start);
    if (start == NULL)
        return EAGAIN;
    *start = (struct start){.run = routine, .argument = arg};
    int number = create(thread, attr, run_thread, start);
    if (number != 0)
        free(start);
    return number;
}

void signal_stack_setup(void)
{
    add_stack();
}

#endif
