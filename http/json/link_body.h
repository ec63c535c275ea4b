/* link_body.h - inflates the body of a link's request (storage/model/link_request.h), and checks each
 * line as if its message were published here. No I/O. Thread: any. */
#ifndef POSTOFFICE_HTTP_LINK_BODY_H
#define POSTOFFICE_HTTP_LINK_BODY_H

#include "http/json/request_body.h"
#include "storage/model/link_mark.h"

struct link_refusal {
    uint32_t line;    /* The line's number, counted from 0. */
    const char *text; /* Why the line is refused, as a static text. */
};

struct link_body {
    struct link_arrival arrival; /* The valid lines. Its `topic` and `site` are not set. */
    struct link_refusal *refusals;
    uint32_t refusal_count;
    /* The members from here on are private. */
    struct encoder plain;
    struct link_line *lines;
    size_t line_capacity;
    size_t refusal_capacity;
};

/* Fills a zeroed struct. It takes as much memory as gzip_unpacked_size() says, which the caller
 * must have limited. Returns NULL, or a static text that says why the whole body is invalid. */
const char *link_body_read(struct link_body *body, struct slice packed,
                           const struct body_limits *limits);
void link_body_close(struct link_body *body);

#endif
