/* chunked.h - decodes a body in chunks (RFC 9112, section 7.1).
 *
 *     5;name=value CRLF hello CRLF 0 CRLF trailer: line CRLF CRLF
 *
 * Requests are read strictly. Many decoders accept "5g" or "0x5" as a size, or a line feed without
 * a carriage return. A proxy that reads such a body differently sees other requests than this node
 * does (smuggling). Extensions and trailers are skipped.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_WIRE_CHUNKED_H
#define POSTOFFICE_HTTP_WIRE_CHUNKED_H

#include "base/slice.h"

#include <sys/types.h>

/* The state of a decoder. A zeroed struct is ready for a request's body. */
struct chunked {
    size_t left; /* The bytes of the current chunk that are still to come. */
    uint8_t state;
    uint16_t length; /* The length of the current line so far. */
    /* The body is a response's. Lines then need no carriage return, anything may follow a size, and
     * the body ends before its trailers. */
    bool lenient;
};

enum { CHUNKED_STATE_END = 254, CHUNKED_STATE_BROKEN = 255 };

/* Skips the framing at the front of the input, and takes and returns the data that follows. The
 * result is empty if the input is used up, or if the state is now CHUNKED_STATE_END or
 * CHUNKED_STATE_BROKEN. */
struct slice chunked_next(struct chunked *chunked, struct slice *input);

enum { CHUNKED_BROKEN = -1, CHUNKED_UNFINISHED = -2 };

/* Decodes *length newly arrived bytes in place, and sets *length to the size of the decoded data.
 * At the body's end, it returns the number of bytes that follow the body. Otherwise it returns
 * CHUNKED_UNFINISHED, or CHUNKED_BROKEN, after which it must not be called again. */
ssize_t chunked_decode(struct chunked *chunked, char *bytes, size_t *length);

#endif
