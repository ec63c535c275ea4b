/* cors.h - lets web pages of other origins read and publish (the CORS protocol of the Fetch
 * standard).
 *
 * It is off unless the settings name origins. Such a page can use only routes that read or publish,
 * and never the cookie of the web admin.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_CORS_H
#define POSTOFFICE_HTTP_CORS_H

#include "http/h2o/exchange.h"
#include "http/server/request.h"

/* Returns whether the text is an origin: a scheme, a host and maybe a port. */
bool cors_is_origin(const char *text);

/* Returns whether the page that the header Origin names may make this request. */
bool cors_admits(const struct request *request);

/* Answers a preflight request. Returns false if the request is not a preflight, or is not
 * allowed. */
bool cors_preflight(struct request *request);

/* Adds the headers that let the page read the answer. */
void cors_add_headers(const struct request *request, struct exchange *exchange);

#endif
