#include "stack_trace.h"

#include <setjmp.h>

/* musl has no unwinder, so a trace has only its first frame there. */
#ifdef __GLIBC__
#include <execinfo.h>
#else
#define backtrace(frames, count) ((void)0)
#endif

/* The handler's own frames come first. */
enum { FOUND_MAX = STACK_TRACE_FRAMES + 8 };

static void *found[FOUND_MAX];
static sigjmp_buf way_back;
static thread_local volatile sig_atomic_t unwinding;

static uintptr_t instruction(const mcontext_t *registers)
{
#if defined(__x86_64__)
    return (uintptr_t)registers->gregs[REG_RIP];
#elif defined(__aarch64__)
    return registers->pc;
#else
    (void)registers;
    return 0;
#endif
}

/* Steps back into the call that has just been made. */
static void undo_call(mcontext_t *registers)
{
#if defined(__x86_64__)
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the register has an address. */
    registers->gregs[REG_RIP] = *(const greg_t *)registers->gregs[REG_RSP] - 1;
    registers->gregs[REG_RSP] += 8;
#elif defined(__aarch64__)
    registers->pc = registers->regs[30] - 4;
#else
    (void)registers;
#endif
}

static void unwind(const siginfo_t *info, mcontext_t *registers)
{
    if (sigsetjmp(way_back, 1) == 0) {
        unwinding = true;
        /* After a call through a bad pointer, the unwinder can start only at the caller. */
        if (info->si_signo == SIGSEGV && (uintptr_t)info->si_addr == instruction(registers))
            undo_call(registers);
        backtrace(found, FOUND_MAX);
    }
    unwinding = false;
}

void stack_trace_setup(void)
{
    backtrace(found, 1);
}

void stack_trace_read(struct stack_trace *trace, const siginfo_t *info, ucontext_t *context)
{
    mcontext_t original = context->uc_mcontext;
    unwind(info, &context->uc_mcontext);
    trace->frames[0] = instruction(&context->uc_mcontext);
    trace->count = 1;
    context->uc_mcontext = original;

    size_t at = 0;
    while (at < FOUND_MAX && (uintptr_t)found[at] != trace->frames[0])
        at++;
    /* A return address may already belong to the next line of source. */
    while (++at < FOUND_MAX && found[at] != NULL && trace->count < STACK_TRACE_FRAMES)
        trace->frames[trace->count++] = (uintptr_t)found[at] - 1;
}

void stack_trace_recover(void)
{
    if (unwinding)
        siglongjmp(way_back, 1);
}
