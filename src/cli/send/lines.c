#include "lines.h"

#include "interrupt.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum {
    CHUNK_BYTES = 64 * 1024,
    POLL_MS = 1000, /* A signal just before a poll does not end it. */
};

/* Removes the returned lines from the buffer. */
static void compact(struct lines *lines)
{
    struct encoder *buffer = &lines->buffer;
    if (lines->taken == 0)
        return;
    memmove(buffer->data, buffer->data + lines->taken, buffer->length - lines->taken);
    buffer->length -= lines->taken;
    lines->taken = 0;
}

/* Reads more input. Returns LINE_TAKEN if the caller should look at the buffer again. */
static enum line_kind fill(struct lines *lines, bool wait)
{
    struct pollfd source = {.fd = lines->fd, .events = POLLIN};
    int ready = poll(&source, 1, wait ? POLL_MS : 0);
    if (ready == 0 || (ready < 0 && errno == EINTR))
        return wait && !interrupt_is_pending() ? LINE_TAKEN : LINE_NONE_YET;
    compact(lines);
    uint8_t *to = encoder_extend(&lines->buffer, CHUNK_BYTES);
    ssize_t length = read(lines->fd, to, CHUNK_BYTES);
    lines->buffer.length -= CHUNK_BYTES - (size_t)(length > 0 ? length : 0);
    if (length < 0)
        return errno == EINTR ? LINE_TAKEN : LINE_FAILED;
    lines->bytes += (uint64_t)length;
    lines->ended = length == 0;
    return LINE_TAKEN;
}

/* Takes the next complete line from the buffer. The last line needs no line feed. */
static bool take(struct lines *lines, struct slice *ret_line)
{
    if (lines->taken == lines->buffer.length)
        return false;
    struct slice rest =
        slice_of(lines->buffer.data + lines->taken, lines->buffer.length - lines->taken);
    const uint8_t *end = memchr(rest.data, '\n', rest.length);
    if (end == NULL && !lines->ended)
        return false;
    size_t length = end == NULL ? rest.length : (size_t)(end - rest.data);
    lines->taken += length + (end != NULL);
    *ret_line = slice_of(rest.data, length);
    return true;
}

/* Truncates a long line to the limit, so that the result does not depend on the size of the
 * reads. */
static enum line_kind truncate_line(struct slice *line)
{
    if (line->length <= LINE_BYTES_MAX)
        return LINE_TAKEN;
    line->length = LINE_BYTES_MAX;
    return LINE_TOO_LONG;
}

enum line_kind lines_next(struct lines *lines, bool wait, struct slice *ret_line)
{
    while (true) {
        bool skipped = lines->skipping;
        if (take(lines, ret_line)) {
            lines->skipping = false;
            lines->number += !skipped;
            if (skipped)
                continue;
            return truncate_line(ret_line);
        }
        if (lines->ended)
            return LINE_END;
        size_t left = lines->buffer.length - lines->taken;
        if (skipped || left > LINE_BYTES_MAX) {
            *ret_line = slice_of(lines->buffer.data + lines->taken, left);
            enum line_kind kind = truncate_line(ret_line);
            lines->taken = lines->buffer.length;
            lines->skipping = true;
            lines->number += !skipped;
            if (!skipped)
                return kind;
        }
        enum line_kind filled = fill(lines, wait);
        if (filled != LINE_TAKEN)
            return filled;
    }
}

void lines_close(struct lines *lines)
{
    encoder_close(&lines->buffer);
}
