/* interrupt.h - lets `send` say how far it has got before SIGINT or SIGTERM ends it.
 *
 * The process still ends by that signal, so that a shell stops its script. A request in
 * flight gets a second or two for its response. A second signal ends the process at once.
 * If the output is blocked, the first one ends it after five seconds. Thread: main. */
#ifndef POSTOFFICE_CLI_INTERRUPT_H
#define POSTOFFICE_CLI_INTERRUPT_H

/* Catches both signals, unless the parent process ignores them. A signal ends a sleep or a
 * poll early. */
void interrupt_catch(void);
bool interrupt_is_pending(void);
/* Returns whether to give up a request in flight. */
bool interrupt_is_overdue(void);
/* Ends the process if a signal has come. */
void interrupt_finish(void);

#endif
