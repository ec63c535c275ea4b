/* process_restart.h - replaces the process by execv() of the same program. The process id stays, so
 * a supervisor notices nothing. All memory is lost, as after kill -9. Thread: any. */
#ifndef POSTOFFICE_PROCESS_RESTART_H
#define POSTOFFICE_PROCESS_RESTART_H

/* Saves the arguments of main(), before anything changes them. */
void process_save_arguments(int argc, char **argv);
/* Replaces the handlers of the stop and reload signals, so that they stay pending for the restarted
 * process. */
void process_hold_signals(void);
/* Restarts the process. Returns only if that fails. */
void process_restart(void);
/* Returns whether process_restart() has started this process. */
bool process_was_restarted(void);

#endif
