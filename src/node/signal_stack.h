/* signal_stack.h - gives every thread a second stack, on which a signal handler can run after the
 * first has overflowed.
 *
 * Only a thread itself can set that up, and libraries start threads too. So this file wraps
 * pthread_create() for the whole process. With a sanitizer it does nothing, since that has its own
 * wrapper and stacks. */
#ifndef POSTOFFICE_SIGNAL_STACK_H
#define POSTOFFICE_SIGNAL_STACK_H

/* Gives the main thread its stack. */
void signal_stack_setup(void);

#endif
