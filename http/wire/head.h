/* head.h - the head of a request (RFC 9112): its first line and its fields.
 *
 *     POST /api/messages HTTP/1.1
 *     Host: localhost
 *     Content-Length: 2
 *     (an empty line)
 *
 * What leaves a doubt where a request ends is refused: a proxy in front that reads it
 * otherwise sees other requests than we do (smuggling). Those are Transfer-Encoding beside
 * Content-Length, several lengths, folded lines, white space in front of a colon. A line
 * may end with a line feed alone.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_WIRE_HEAD_H
#define POSTOFFICE_HTTP_WIRE_HEAD_H

#include "base/slice_parse.h"

enum {
    HEAD_FIELDS_MAX = 100,
    HEAD_BYTES_MAX = 408 * 1024,
};

#define HEAD_TOO_MANY_FIELDS "There are more than 100 header lines."

struct head_field {
    struct slice name; /* As it was sent. */
    struct slice value;
};

struct head {
    struct slice method;
    struct slice target;
    uint64_t body_bytes; /* As Content-Length says; 0 when it is chunked. */
    bool chunked;
    bool old;      /* HTTP/1.0 */
    bool persists; /* The connection is to stay open. */
    bool
        continues; /* The client waits for "100 Continue" before it sends the body. */
    uint32_t field_count;
    struct head_field fields[HEAD_FIELDS_MAX];
};

/* How many bytes of empty lines begin these: some clients send one behind a body. They are
 * to be dropped first. */
size_t head_skip(struct slice bytes);

/* Finds the end of the head that begins the bytes: how long it is, with the empty line,
 * or 0. *seen has what was looked at before, 0 at first, and is kept up to date. */
size_t head_length(struct slice bytes, size_t *seen);

/* Why bytes cannot begin a request, or NULL: so nobody waits for the end of what is not
 * HTTP. */
const char *head_refuses(struct slice bytes);

/* Reads a whole head, whose bytes *head then refers to. Returns 0, or the status to refuse
 * it with, and why in *ret_fault; what was read by then is in *head. */
int head_read(struct slice bytes, struct head *head, const char **ret_fault);

/* Finds the field of this lower-case name. Returns its place, or -1. */
int head_find(const struct head_field *fields, uint32_t count,
              const char *name);

#endif
