/* lines.h - reads lines from a file descriptor, optionally without blocking.
 *
 * This lets a sender flush its batch before it waits for a pipe that may stay silent for
 * hours. A line above the limit is reported and skipped. Thread: main. */
#ifndef POSTOFFICE_CLI_LINES_H
#define POSTOFFICE_CLI_LINES_H

#include "base/codec.h"

struct lines {
    int fd;
    struct encoder buffer; /* The input that was read. */
    size_t taken;          /* Bytes of the buffer that were returned. */
    bool skipping;         /* The rest of a long line is being skipped. */
    bool ended;            /* The input has ended. */
    uint64_t number;       /* The number of the last returned line, from 1. */
    uint64_t bytes;        /* Bytes read so far. */
};

/* A node accepts no larger request, so a longer line could never be sent. */
enum { LINE_BYTES_MAX = 32 * 1024 * 1024 };

enum line_kind {
    LINE_TAKEN,    /* A line without its line feed, valid until the next call. */
    LINE_TOO_LONG, /* Only the beginning of the line is returned. */
    LINE_NONE_YET, /* No line is ready, and `wait` is false or a signal has come. */
    LINE_END,
    LINE_FAILED, /* errno has the reason. */
};

enum line_kind lines_next(struct lines *lines, bool wait, struct slice *ret_line);
void lines_close(struct lines *lines); /* Leaves fd open. */

#endif
