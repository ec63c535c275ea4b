/* cors.h - lets web pages of other origins read and publish: the CORS protocol of
 * the Fetch standard.
 *
 * Off unless origins are named. Only routes that read or publish are open to
 * them, and never by the cookie of the web admin: such a page shows a token, or
 * the node needs none.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_CORS_H
#define POSTOFFICE_HTTP_CORS_H

#include "http/exchange.h"
#include "http/request.h"

/* Returns whether the text is an origin: a scheme, a host and maybe a port. */
bool cors_is_origin(const char *text);

/* Returns whether a page of the origin that the header names may make this
 * request. */
bool cors_admits(const struct request *request);

/* Answers the question that a browser asks before the request itself. False: it is
 * none, or the answer is no. */
bool cors_preflight(struct request *request);

/* Adds what lets the page read the answer. */
void cors_add_headers(const struct request *request, struct exchange *exchange);

#endif
