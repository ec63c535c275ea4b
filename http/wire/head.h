/* head.h - reads the head of a request (RFC 9112): its first line and its fields.
 *
 *     POST /api/messages HTTP/1.1
 *     Host: localhost
 *     Content-Length: 2
 *     (an empty line)
 *
 * It refuses whatever makes the end of a request ambiguous, because a proxy could read that
 * differently (smuggling): Transfer-Encoding together with Content-Length, several lengths, folded
 * lines, and white space before a colon. A line may end with a line feed alone.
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
    struct slice name; /* The name, in the case in which it was sent. */
    struct slice value;
};

struct head {
    struct slice method;
    struct slice target;
    uint64_t body_bytes; /* The Content-Length, or 0 for a chunked body. */
    bool chunked;
    bool old;       /* The client speaks HTTP/1.0. */
    bool persists;  /* The connection is to stay open. */
    bool continues; /* The client waits for "100 Continue" before it sends the body. */
    uint32_t field_count;
    struct head_field fields[HEAD_FIELDS_MAX];
};

/* Returns the length of the empty lines at the start, which the caller drops. Some clients send one
 * after a body. */
size_t head_skip(struct slice bytes);

/* Returns the length of the head including its empty line, or 0 if it is not complete. *seen counts
 * the bytes that were searched before, and is 0 at first. */
size_t head_length(struct slice bytes, size_t *seen);

/* Returns why these bytes cannot begin a request, or NULL. So the server does not wait for the end
 * of something that is not HTTP. */
const char *head_refuses(struct slice bytes);

/* Reads a complete head, from which *head borrows. Returns 0, or the status to refuse it with and
 * the reason in *ret_fault. After an error, *head has what was read until then. */
int head_read(struct slice bytes, struct head *head, const char **ret_fault);

/* Returns whether this header is a credential for one server, and so must not be passed on. */
static inline bool header_is_credential(struct slice name)
{
    return slice_is_word(name, "authorization") || slice_is_word(name, "proxy-authorization") ||
           slice_is_word(name, "cookie");
}

/* Returns the index of the field with this lower-case name, or -1. */
int head_find(const struct head_field *fields, uint32_t count, const char *name);

#endif
