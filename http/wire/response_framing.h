/* response_framing.h - finds out whether a response's headers leave a doubt where it ends.
 *
 * Such a response still counts, but its connection must carry no other request: bytes that come late
 * would be taken for the next response. There is no doubt if the headers have
 *
 *     one Content-Length of digits, which may be repeated, and is 0 if the status allows no body, or
 *     one Transfer-Encoding "chunked", with a status that allows a body, or
 *     neither.
 *
 * A folded line is a doubt too, since it may continue one of these.
 * No I/O. Thread: one at a time. */
#ifndef POSTOFFICE_HTTP_WIRE_RESPONSE_FRAMING_H
#define POSTOFFICE_HTTP_WIRE_RESPONSE_FRAMING_H

#include "base/slice.h"

/* Zeroed for each request. */
struct response_framing {
    bool is_doubtful;
    bool has_ended; /* The empty line after the final response's headers has come. */

    /* The members from here on are private. */
    bool has_length;
    bool has_chunks;
    uint64_t length;
};

/* Returns whether a response ends with its headers, whatever they say (RFC 9112, section 6.3). */
static inline bool response_has_no_body(uint16_t status)
{
    return status < 200 || status == 204 || status == 304;
}

/* Reads a line of the response with this status, including its line feed. It takes all lines, also
 * those of interim responses, and ignores trailers. */
void response_framing_read(struct response_framing *framing, uint16_t status, struct slice line);

#endif
