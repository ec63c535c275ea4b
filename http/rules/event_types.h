/* event_types.h - the values of the attribute `type` that customers can subscribe to, as
 * --event-types-file lists them:
 *
 *     # A comment.
 *     order.paid    An order was paid.
 *     order.sent:   An order was sent.
 *     user.deleted
 *
 * A comma, a semicolon, or a colon and a space may also follow the type. So a spreadsheet's CSV file
 * works too, and its header row is skipped. A line that looks like a title, other columns or another
 * format causes a warning (event_type_doubts.h).
 *
 * Thread: one at a time; reading the file blocks. */
#ifndef POSTOFFICE_HTTP_EVENT_TYPES_H
#define POSTOFFICE_HTTP_EVENT_TYPES_H

#include "base/error.h"
#include "base/memory.h"

struct listed_type {
    struct slice name;
    struct slice description; /* The type's description; empty: none. */
};

/* The listed types. A zeroed struct means that there is no list. */
struct event_types {
    struct arena arena;
    struct listed_type *all;
    uint32_t count;
    const char *doubt; /* Why the file is probably misread; NULL: it looks right. */
    unsigned doubt_line;
};

/* Reads the file. After an error, which names the file and the line, *ret_types is unchanged. */
int event_types_load(const char *path, struct event_types *ret_types, struct error *error);
void event_types_close(struct event_types *types);

/* Returns a warning if the filter names types or prefixes that match no listed type, or else NULL.
 * The warning continues a sentence that begins with "filter". `types` may be NULL. */
const char *event_types_warning(const struct event_types *types, struct slice filter_text,
                                struct arena *arena);

#endif
