/* log_thread.h - writes the log to standard error on a thread of its own.
 *
 * Writing blocks while nobody reads the pipe or terminal behind it, or its disk hangs. Nobody else
 * waits for that: lines go through a buffer, and what does not fit there is counted (log_buffer.h).
 * Thread: any, once it has started. */
#ifndef POSTOFFICE_BASE_LOG_THREAD_H
#define POSTOFFICE_BASE_LOG_THREAD_H

#include "base/slice.h"

#include <stddef.h>
#include <stdint.h>

/* Makes the line about a gap and returns its length. On the thread. */
typedef size_t log_thread_tell_gap(uint64_t dropped, uint8_t *line, size_t size);

/* False: there is no thread, and nothing has changed. Once a process. */
bool log_thread_start(log_thread_tell_gap *tell_gap);

/* As log_buffer_put(). */
bool log_thread_put(struct slice line, bool important);

/* Lines that were dropped or could not be written, since the start. */
uint64_t log_thread_dropped(void);

/* The file becomes standard error behind the lines that were put so far. Takes the descriptor. */
void log_thread_change_file(int file);

/* Waits until what was put so far is written, at most so long. Safe in a signal handler, and
 * without a thread. */
void log_thread_flush(int timeout_ms);

#endif
