/* original.h - keeps a body of any type as a message's payload, and gives its bytes back.
 *
 * A payload is always JSON, so that filters, search and envelopes need no second case:
 *
 *     json     the body itself, with the white space around it
 *     text     a string with the body's text: UTF-8 without control characters but tab, CR and LF
 *     base64   a string with the body in base64
 *
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_ORIGINAL_H
#define POSTOFFICE_STORAGE_MODEL_ORIGINAL_H

#include "base/codec.h"
#include "model.h"

/* Sets the message's payload and encoding from a body. The payload borrows from the body, or from
 * `made`, which is emptied first. Its size is at most twice the body's, plus six bytes. */
void original_keep(struct message *message, struct slice body, struct encoder *made);

/* Returns the body that the message was made from. It borrows the payload, or `made`, which is
 * emptied first. A payload that does not fit its encoding is returned as it is. */
struct slice original_body(const struct message *message, struct encoder *made);

/* The name of a message's first attribute, which holds the request's query. A longer query
 * continues in the next attributes, whose names end in -2, -3 and so on. */
#define ORIGINAL_QUERY "postoffice-query"
/* Appends the attributes that hold the query, and returns their number. */
uint32_t original_keep_query(struct encoder *attributes, struct slice query);
/* Appends the query that a message was posted with. */
void original_query(const struct message *message, struct encoder *out);

#endif
