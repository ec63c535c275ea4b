/* log_buffer.h - lines on their way to the log, in order and bounded.
 *
 *     put: line, line, line ... --> ring --> take: whole lines, a part at a
 * time
 *
 * What does not fit is dropped and counted, and from then on all but important lines are, until the
 * ring is empty: so there is one gap, and one line tells about it, however slowly the log is read.
 * The last part of the ring is kept for important lines.
 * Zero-initialised is empty. No clock, no lock, no I/O. Thread: one at a time. */
#ifndef POSTOFFICE_BASE_LOG_BUFFER_H
#define POSTOFFICE_BASE_LOG_BUFFER_H

#include "base/slice.h"

#include <stdint.h>

enum {
    /* Some 5,000 lines: seconds of a busy node, while whoever reads the log is started again. */
    LOG_BUFFER_BYTES = 1024 * 1024,
    LOG_BUFFER_RESERVE = 64 * 1024,
    /* A pipe takes so much at once or not at all (PIPE_BUF): lines of several processes do not
     * mix. */
    LOG_PART_BYTES = 4096,
};

struct log_buffer {
    uint64_t put;     /* Bytes that ever came, */
    uint64_t taken;   /* and went. */
    uint64_t dropped; /* Lines since the last gap was told. */
    uint8_t ring[LOG_BUFFER_BYTES];
};

/* Copies a line, which ends in its only '\n' and has at most LOG_PART_BYTES. False: it was
 * dropped. */
bool log_buffer_put(struct log_buffer *buffer, struct slice line, bool important);

/* Takes whole lines that came before byte `upto`, which stands behind a line. Returns their length;
 * 0: there are none. */
size_t log_buffer_take(struct log_buffer *buffer, uint64_t upto, uint8_t part[LOG_PART_BYTES]);

/* The gap at the end of an empty buffer, once: the lines that were dropped. */
uint64_t log_buffer_take_gap(struct log_buffer *buffer);

#endif
