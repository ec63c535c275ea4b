/* header_list.h - reads values of headers: lists (RFC 9110, section 5.6.1) and numbers.
 * Thread: any. */
#ifndef POSTOFFICE_HTTP_WIRE_HEADER_LIST_H
#define POSTOFFICE_HTTP_WIRE_HEADER_LIST_H

#include "base/slice.h"

/* Removes the next element from the list, and returns it trimmed. An element that contains a comma
 * is returned in parts. */
struct slice header_list_next(struct slice *list);

/* Returns whether the list has this element, with or without parameters. */
bool header_list_has(struct slice list, const char *word);

/* Updates *persists, which says whether the connection stays open, from the value of a Connection
 * header. */
void header_connection(struct slice list, bool *persists);

/* Reads a number from the front of the text, and removes it. Returns false if there are no digits,
 * or too many. */
bool header_number(struct slice *text, uint64_t *ret_number);

/* Returns whether a client that sent this Accept-Encoding takes gzip. */
bool header_accepts_gzip(struct slice accept_encoding);

#endif
