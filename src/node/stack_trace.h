/* stack_trace.h - finds the calls that led to a signal, from within its handler.
 * Thread: any, once in the life of the process. */
#ifndef POSTOFFICE_STACK_TRACE_H
#define POSTOFFICE_STACK_TRACE_H

#include <signal.h>
#include <stddef.h>
#include <stdint.h>

enum { STACK_TRACE_FRAMES = 48 };

struct stack_trace {
    /* The interrupted instruction, and then an address within each call, innermost first. */
    uintptr_t frames[STACK_TRACE_FRAMES];
    size_t count;
};

/* Loads the unwinder, which allocates and so must not happen in a handler. */
void stack_trace_setup(void);
/* Reads the trace. Pass the arguments of the signal handler, which must have SA_NODEFER. */
void stack_trace_read(struct stack_trace *trace, const siginfo_t *info, ucontext_t *context);
/* A corrupt stack can crash the unwinder, so the handler calls this first. If this thread is in
 * stack_trace_read(), it jumps back there, and the trace has the frames found so far. */
void stack_trace_recover(void);

#endif
