/* response.h - reads an HTTP/1.x response from pieces of any size; without I/O.
 *
 * It is as lenient as libcurl: a receiver whose odd answers were understood by one
 * must be understood by the other, or its messages are delivered again. Of the
 * headers it reads what says where the response ends (RFC 9112, section 6), and
 * passes each line on.
 *
 *     response_begin(&reader, &port);
 *     response_read(&reader, piece)  ... until it returns other than
 *                                           RESPONSE_MORE
 *
 * Thread: one at a time. */
#ifndef POSTOFFICE_HTTP_WIRE_RESPONSE_H
#define POSTOFFICE_HTTP_WIRE_RESPONSE_H

#include "base/codec.h"
#include "http/wire/chunked.h"

/* Called for each header line with its line feed, the status line, the empty line
 * and trailers included; and for each piece of the body. Another result than the
 * length ends the reading. (The form is that of libcurl's callbacks.) */
typedef size_t (*response_part)(char *bytes, size_t size, size_t count,
                                   void *context);

struct response_port {
    void *context;
    response_part header;
    response_part body;
};

enum response_end {
    RESPONSE_MORE,
    RESPONSE_COMPLETE,
    RESPONSE_REFUSED, /* By the port. */
    RESPONSE_INVALID, /* `fault` says why. */
};

struct response_reader {
    uint16_t status; /* Of the last status line; 0: none was read. */
    bool keeps;      /* The connection can carry another request. */
    const char *fault;

    /* Private. */
    const struct response_port *port;
    enum {
        RESPONSE_STATUS,
        RESPONSE_HEADERS,
        RESPONSE_BODY,       /* `left` bytes. */
        RESPONSE_BODY_REST,  /* Until the connection ends. */
        RESPONSE_CHUNKS,
        RESPONSE_TRAILERS,
    } state;
    bool has_length;
    bool chunked;
    uint64_t left;
    struct chunked chunks;
    struct encoder line; /* The beginning of a line that goes on. */
};

/* Begins a response in a zeroed or used struct, whose memory is used again. */
void response_begin(struct response_reader *reader,
                       const struct response_port *port);
/* Reads the next bytes. They are changed neither by this nor by the port. */
enum response_end response_read(struct response_reader *reader,
                                      struct slice piece);
/* Returns how the response ends if the connection ends here. */
enum response_end response_close(struct response_reader *reader);
void response_free(struct response_reader *reader);

#endif
