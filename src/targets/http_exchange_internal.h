/* http_exchange_internal.h - what http_exchange.c (requests) and http_exchange_result.c (what
 * becomes of them) share. */
#ifndef POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H
#define POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H

#include "http_exchange.h"

/* Returns whether any byte of the request was written to a connection. */
bool http_exchange_went_out(const struct http_exchange *exchange);
/* Returns whether the whole request was sent, and has arrived as far as that is known: libcurl does
 * not tell. */
bool http_exchange_is_sent(const struct http_exchange *exchange);
/* Returns the status of the response; 0: there is none. */
long http_exchange_status(const struct http_exchange *exchange);
/* Returns whether that is 2xx. */
bool http_exchange_succeeds(const struct http_exchange *exchange);

/* Sends the request over the connection that libcurl has made for it. */
void http_exchange_carry(struct http_exchange *exchange);

#endif
