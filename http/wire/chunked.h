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

/* A zeroed struct begins a request's body. */
struct chunked {
    size_t left; /* So many bytes of the chunk are still to come. */
    uint8_t state;
    uint16_t length; /* The line has so many bytes so far. */
    /* Set it for a response. Lines then need no carriage return, anything may follow a size, and
     * the body ends before its trailers. */
    bool lenient;
};

enum { CHUNKED_STATE_END = 254, CHUNKED_STATE_BROKEN = 255 };

/* Removes framing from the front of the input, and then data, which it returns. The result is empty
 * if the input is used up, or the state has become one of the two above. */
struct slice chunked_next(struct chunked *chunked, struct slice *input);

enum { CHUNKED_BROKEN = -1, CHUNKED_UNFINISHED = -2 };

/* Decodes newly arrived bytes in place, and sets *length to that of the data among them. Returns
 * how many bytes follow the body, CHUNKED_UNFINISHED if more is to come, or CHUNKED_BROKEN, after
 * which it must not be called again. */
ssize_t chunked_decode(struct chunked *chunked, char *bytes, size_t *length);

#endif
