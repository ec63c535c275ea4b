/* crash_log.h - completes the log when the process crashes.
 *
 * A thread writes the log's lines (base/log_thread.h). A crash waits for it, adds a line with the
 * signal, the build and a backtrace, and then takes its usual course. The handler uses neither the
 * heap nor the log's locks.
 *
 * Failed assertions are logged like other errors: the C library would
 * write them to standard error, and block when nobody reads there. */
#ifndef POSTOFFICE_CRASH_LOG_H
#define POSTOFFICE_CRASH_LOG_H

#include "base/logger.h"

/* Installs signal handlers, except for signals that already have one, for example of a
 * sanitizer. */
void crash_log_setup(void);
/* Sets the format of the crash line; the default is text. Call it before other threads start. */
void crash_log_set_format(enum logger_format format);
/* Sets the path of an empty file that a crash leaves for the next start. The path must stay
 * valid for the life of the process. */
void crash_log_set_note(const char *path);
/* Creates that file. A signal handler may call it. */
void crash_log_leave_note(void);

#endif
