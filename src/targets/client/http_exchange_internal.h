/* http_exchange_internal.h - shared by the files http_exchange*.c and the HTTP clients
 * (http_client.h). An *exchange* is one HTTP request and its response. */
#ifndef POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H
#define POSTOFFICE_TARGETS_HTTP_EXCHANGE_INTERNAL_H

#include "http_client.h"

enum { CONNECT_MS_MAX = 10 * 1000 };

/* ---- Running a request, and reading its response (http_exchange.c) ---- */

static inline struct http_exchange *http_exchange_of(struct curl_transfer *transfer)
{
    return container_of(transfer, struct http_exchange, transfer);
}
/* Returns how long the exchange's connection may be idle, unless the response says otherwise. */
uint32_t http_exchange_idle_ms(const struct http_exchange *exchange);
/* Starts the timeout for getting a connection, which expires at `until_ms`. */
void http_exchange_await_connection(struct http_exchange *exchange, uint64_t until_ms);
/* Returns whether the request may go out now. If so, the target's full timeout starts now. */
bool http_exchange_may_go_out(struct http_exchange *exchange);
/* These two take the response's header lines and its body. They have the form of libcurl's
 * callbacks, and `argument` is the exchange. */
size_t http_exchange_on_header(char *bytes, size_t size, size_t count, void *argument);
size_t http_exchange_on_body(char *bytes, size_t size, size_t count, void *argument);
/* Detaches the request from its connection, and stops its timer. `is_given_up` says that the
 * request was cancelled, or has ended without a whole response. */
void http_exchange_stop(struct http_exchange *exchange, bool is_given_up);

/* ---- Making publishers take turns at TLS handshakes (http_exchange_handshake.c) ---- */

/* Asks whether the request may open a new connection and begin its TLS handshake now. If it returns
 * false, the caller must postpone the request.
 *
 * For a request that libcurl sends, call it only when libcurl asks for a new socket. libcurl may
 * reuse a connection instead, which needs no handshake. */
bool http_exchange_begin_handshake(struct http_exchange *exchange);
void http_exchange_end_handshake(struct http_exchange *exchange);
void http_exchange_count_handshake(const struct http_exchange *exchange, bool is_resumed);
/* Stops work on a request that may not begin its TLS handshake yet. The request then waits for its
 * turn. */
void http_exchange_postpone(struct http_exchange *exchange);
/* Continues a postponed request. If it can neither begin a handshake nor reuse an idle connection,
 * it is postponed again and keeps its place in the queue. */
void http_exchange_resume(struct http_exchange *exchange);
/* Offers a connection that has become idle to the first request that waits for a handshake. If the
 * request can reuse the connection, it needs no handshake. */
void http_exchange_offer_connection(const struct handshake_share *share);

/* ---- Working out a request's result (http_exchange_result.c) ---- */

/* Returns whether the response's status is 2xx. */
bool http_exchange_succeeds(const struct http_exchange *exchange);
/* Returns whether the status is 2xx, or one of `success_statuses`. */
bool http_exchange_delivers(const struct http_exchange *exchange);
/* Returns whether the address policy has refused all addresses of the target. */
bool http_exchange_is_refused(const struct http_exchange *exchange);
/* Fills in the result and calls ended(). In three cases it sends the request again later instead:
 * the target has refused HTTP/1.1, the target has refused to resume a TLS session, or the handshake
 * must wait. */
void http_exchange_finish(struct http_exchange *exchange, enum request_end end);

/* ---- Describing errors (http_exchange_error.c) ---- */

/* These two return the error text of a failed request. The text is static, or is stored in the
 * exchange. http_exchange_proxy_text() is for a proxy that was unreachable or has refused the
 * request. `refusal` is the proxy's HTTP status; 0: there was none. */
const char *http_exchange_failure_text(struct http_exchange *exchange, enum request_end end);
const char *http_exchange_proxy_text(struct http_exchange *exchange, enum request_end end,
                                     long refusal);

#endif
