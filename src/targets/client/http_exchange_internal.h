/* http_exchange_internal.h - what http_exchange.c (requests), http_exchange_result.c (what becomes
 * of them) and http_exchange_error.c (the words for that) share. */
#ifndef POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H
#define POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H

#include "http_exchange.h"

/* Returns whether any byte of the request was written to a connection. */
bool http_exchange_went_out(const struct http_exchange *exchange);
/* Returns how many bytes of its body were. */
size_t http_exchange_written(const struct http_exchange *exchange);
/* Returns the status of the response; 0: there is none. */
long http_exchange_status(const struct http_exchange *exchange);
/* Returns whether that is 2xx. */
bool http_exchange_succeeds(const struct http_exchange *exchange);
/* Returns whether the rules have refused all addresses of the target. */
bool http_exchange_is_refused(const struct http_exchange *exchange);

/* These return a static text, or one that lives in the exchange. The second is for an error on the
 * way to the proxy, or for the status with which the proxy has refused. */
const char *http_exchange_failure_text(struct http_exchange *exchange, CURLcode code);
const char *http_exchange_proxy_text(struct http_exchange *exchange, CURLcode code, long refusal);

/* Takes the request off its connection. */
void http_exchange_stop(struct http_exchange *exchange, bool is_given_up);
/* Takes a request from libcurl until its handshake may run. */
void http_exchange_postpone(struct http_exchange *exchange);
/* Sends the request over the connection that libcurl has made for it. */
void http_exchange_carry(struct http_exchange *exchange);

#endif
