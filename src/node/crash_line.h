/* crash_line.h - formats the log line of a crash, which scripts/backtrace reads.
 *
 * It looks like the lines of base/logger.h. Those are made with locks, printf() and gmtime_r(),
 * which a signal handler must not use. */
#ifndef POSTOFFICE_CRASH_LINE_H
#define POSTOFFICE_CRASH_LINE_H

#include "base/log_buffer.h"
#include "base/logger.h"
#include "stack_trace.h"

#include <time.h>

struct crash {
    struct timespec time;
    const char *signal;
    char thread[16];
    struct stack_trace trace;
};

struct crash_line {
    char bytes[LOG_PART_BYTES];
    size_t length;
};

void crash_line_format(struct crash_line *line, const struct crash *crash,
                       enum logger_format format);

#endif
