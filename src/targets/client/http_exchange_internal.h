/* http_exchange_internal.h - what the files of an exchange and its clients share. */
#ifndef POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H
#define POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H

#include "http_client.h"

enum { CONNECT_MS_MAX = 10 * 1000 };

/* ---- http_exchange.c: the request and its response ---- */

static inline struct http_exchange *http_exchange_of(struct curl_transfer *transfer)
{
    return container_of(transfer, struct http_exchange, transfer);
}
/* Returns how long the exchange's connection may be idle, unless the response says otherwise. */
uint32_t http_exchange_idle_ms(const struct http_exchange *exchange);
/* Limits the wait for a connection. */
void http_exchange_await_connection(struct http_exchange *exchange, uint64_t until_ms);
/* Returns whether the request may go out now. If so, the target's full timeout starts now. */
bool http_exchange_may_go_out(struct http_exchange *exchange);
/* These have the form of libcurl's callbacks; `argument` is the exchange. */
size_t http_exchange_on_header(char *bytes, size_t size, size_t count, void *argument);
size_t http_exchange_on_body(char *bytes, size_t size, size_t count, void *argument);
/* Takes the request off its connection. */
void http_exchange_stop(struct http_exchange *exchange, bool is_given_up);

/* ---- http_exchange_handshake.c: the share of handshakes ---- */

/* Returns whether a new connection may be made now. Otherwise the request is postponed. libcurl
 * may find a kept connection, so for its requests this is asked only when it wants a socket. */
bool http_exchange_begin_handshake(struct http_exchange *exchange);
void http_exchange_end_handshake(struct http_exchange *exchange);
void http_exchange_count_handshake(const struct http_exchange *exchange, bool is_resumed);
/* Takes a request away from its client until its handshake may run. */
void http_exchange_postpone(struct http_exchange *exchange);
/* Continues a postponed request. If it gets neither a handshake nor a kept connection, it is
 * postponed again and keeps its place in the queue. */
void http_exchange_resume(struct http_exchange *exchange);
/* Offers a kept connection to the first postponed request, which then needs no handshake. */
void http_exchange_offer_connection(const struct handshake_share *share);

/* ---- http_exchange_result.c: the result ---- */

/* Returns whether the response's status is 2xx. */
bool http_exchange_succeeds(const struct http_exchange *exchange);
/* Returns whether the address policy has refused all addresses of the target. */
bool http_exchange_is_refused(const struct http_exchange *exchange);
/* Fills in the result and calls ended(). But the request is sent again later instead if the target
 * has refused HTTP/1.1 or a TLS session, or if the handshake must wait. */
void http_exchange_finish(struct http_exchange *exchange, enum request_end end);

/* ---- http_exchange_error.c: the texts of errors ---- */

/* These two describe a failure, in a text that is static or lives in the exchange. The second is
 * for an error on the way to the proxy, or for the status with which the proxy has refused. */
const char *http_exchange_failure_text(struct http_exchange *exchange, enum request_end end);
const char *http_exchange_proxy_text(struct http_exchange *exchange, enum request_end end,
                                     long refusal);

#endif
