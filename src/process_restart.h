/* process_restart.h - a process that begins anew, as if it had just been started: its
 * id stays, so that whoever watches it notices nothing. What it had in memory is
 * gone, as after kill -9. Thread: any. */
#ifndef POSTOFFICE_PROCESS_RESTART_H
#define POSTOFFICE_PROCESS_RESTART_H

#include <stdbool.h>

/* Keeps what main() was called with, before anybody changes it. */
void process_save_arguments(int argc, char **argv);
/* Makes signals to stop or to read files again wait for the process that begins
 * anew, in place of their handlers. */
void process_hold_signals(void);
/* Returns only if that fails. */
void process_restart(void);
/* Returns whether this process has begun anew, and was not started by somebody else. */
bool process_was_restarted(void);

#endif
