/* inbox_parts.h - finds the parts of a request to an inbox: its token, its query and its id. Results
 * borrow from the request or its arena. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_INBOX_PARTS_H
#define POSTOFFICE_HTTP_INBOX_PARTS_H

#include "http/rules/inbox_signature.h"
#include "http/server/request.h"

static inline struct inbox_request inbox_request_of(const struct request *request)
{
    return (struct inbox_request){request->fields, request->field_count, request->body};
}

/* Returns a header's value, or the string or number at a JSON pointer into the body; empty: there
 * is none. */
struct slice inbox_text_at(struct request *request, struct slice place);
/* Returns the undecoded value of a parameter in a query or form. Its data is NULL if there is
 * none. */
struct slice inbox_parameter(struct slice form, struct slice name);

/* Returns the token from the inbox's own header or from the query. Its data is NULL if there is
 * none, which leaves only the header Authorization. */
struct slice inbox_token(struct request *request, const struct inbox_options *inbox);
/* Removes tokens from the query and the headers, so that they do not leave this node. The query is
 * ASCII afterwards. */
void inbox_remove_tokens(struct request *request, const struct inbox_options *inbox);

/* Returns the idempotency key by which a repetition of this admitted request is recognised, or
 * NULL. */
const struct idempotency *inbox_key(struct request *request, const struct topic *topic);

#endif
