/* What has become of a request: the class and the status of an attempt. */
#include "http_exchange_internal.h"

#include "base/clock.h"
#include "retry_after.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

/* ---- How far it came ---- */

bool http_exchange_went_out(const struct http_exchange *exchange)
{
    long written = 0;
    if (exchange->way == CARRIED)
        return exchange->began && exchange->carried.sent > 0;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_REQUEST_SIZE, &written);
    return exchange->began && written > 0;
}

size_t http_exchange_written(const struct http_exchange *exchange)
{
    const struct carried *carried = &exchange->carried;
    curl_off_t sent = 0;
    if (exchange->way == CARRIED)
        return carried->sent > carried->head.length ? carried->sent - carried->head.length : 0;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    return (size_t)sent;
}

bool http_exchange_is_sent(const struct http_exchange *exchange)
{
    if (exchange->way == CARRIED)
        return carried_has_arrived(&exchange->carried);
    return http_exchange_written(exchange) >= exchange->body.length;
}

long http_exchange_status(const struct http_exchange *exchange)
{
    long status = 0;
    if (exchange->way == CARRIED)
        return exchange->carried.answer.status;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

bool http_exchange_succeeds(const struct http_exchange *exchange)
{
    long status = http_exchange_status(exchange);
    return status >= 200 && status < 300;
}

bool http_exchange_is_long(const struct http_exchange *exchange)
{
    return exchange->response_seen >
           (exchange->body_bytes_max == 0 ? BOUND_RESPONSE_READ : exchange->body_bytes_max);
}

/* ---- Classes ---- */

static enum attempt_class class_of_status(long status)
{
    if (status >= 200 && status < 300)
        return ATTEMPT_OK;
    if (status >= 500)
        return ATTEMPT_HTTP_5XX;
    if (status >= 400)
        return ATTEMPT_HTTP_4XX;
    return status >= 300 ? ATTEMPT_HTTP_3XX : ATTEMPT_HTTP_1XX;
}

/* Returns the status with which the proxy refused to pass the request on; 0: it did not. An http
 * target's own 407 cannot be told from the proxy's. */
static long proxy_refusal(const struct http_exchange *exchange)
{
    long status = 0;
    struct slice url = slice_text(exchange->url);
    if (exchange->proxy == NULL)
        return 0;
    if (endpoint_take_scheme(&url) == 80)
        return http_exchange_status(exchange) == 407 ? 407 : 0;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_HTTP_CONNECTCODE, &status);
    return status >= 300 ? status : 0;
}

/* Tells the proxy's rules from its faults, and from credentials that it does not know. */
static enum attempt_class class_of_refusal(long status)
{
    return status == 407 || status >= 500 ? ATTEMPT_CONNECT : ATTEMPT_POLICY;
}

bool http_exchange_is_refused(const struct http_exchange *exchange)
{
    return exchange->refused != NULL && !exchange->reached;
}

/* Returns whether the server ended the handshake because it wants a client certificate, or another
 * one. In TLS 1.3 it says so only after the client has begun to send the request, which it has not
 * read. */
static bool refuses_certificate(const struct http_exchange *exchange)
{
    static const int alerts[] = {
        SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
        SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
        SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE,
        SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED,
        SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
        SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN,
        SSL_R_TLSV1_ALERT_UNKNOWN_CA,
        SSL_R_TLSV1_ALERT_ACCESS_DENIED,
    };
    if (exchange->reused || exchange->headers_seen > 0)
        return false;
    for (size_t i = 0; i < sizeof alerts / sizeof *alerts; i++) {
        const char *text = ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, alerts[i]));
        if (text != NULL && strstr(exchange->error, text) != NULL)
            return true;
    }
    return false;
}

static enum attempt_class class_of_failure(const struct http_exchange *exchange, CURLcode code)
{
    if (exchange->stale && code != CURLE_OPERATION_TIMEDOUT)
        return ATTEMPT_PROTOCOL;
    if (http_exchange_is_refused(exchange))
        return ATTEMPT_POLICY;
    if (refuses_certificate(exchange))
        return ATTEMPT_TLS;
    switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
        /* Until the TLS handshake ends there is no connection. */
        return exchange->began ? ATTEMPT_TIMEOUT : ATTEMPT_CONNECT;
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
        return ATTEMPT_DNS;
    case CURLE_COULDNT_CONNECT:
        return ATTEMPT_CONNECT;
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CIPHER:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_CRL_BADFILE:
    case CURLE_SSL_ISSUER_ERROR:
    case CURLE_SSL_INVALIDCERTSTATUS:
        return ATTEMPT_TLS;
    default:
        /* If nothing went out, the receiver cannot have got the request. */
        return http_exchange_went_out(exchange) ? ATTEMPT_PROTOCOL : ATTEMPT_CONNECT;
    }
}

static uint64_t hold_until_ms(const struct http_exchange *exchange, long status)
{
    if (status != 429 && status != 503)
        return 0;
    return retry_after_ms(slice_of(exchange->retry_after, exchange->retry_after_length),
                          clock_wall_ms());
}

/* Returns whether a reused connection broke before any response. Receivers close idle connections,
 * and may do so just when the next request is on its way; routers forget them without a word. */
static bool is_stale(const struct http_exchange *exchange, CURLcode code)
{
    bool broke = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR ||
                 code == CURLE_GOT_NOTHING || code == CURLE_HTTP2 || code == CURLE_HTTP2_STREAM ||
                 code == CURLE_PARTIAL_FILE ||
                 /* on_request() or allows_connection() prevented a repetition. */
                 code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_COULDNT_CONNECT;
    bool stalled = code == CURLE_OPERATION_TIMEDOUT && !exchange->has_arrived;
    return (broke || stalled) && exchange->reused && http_exchange_went_out(exchange) &&
           exchange->headers_seen == 0;
}

/* Returns whether the target speaks only HTTP/2. Most such servers send a TLS alert. Node.js before
 * version 20 sends a response with this text instead, and ignores the request. */
static bool refuses_http1(const struct http_exchange *exchange, CURLcode code)
{
    static const char text[] = " ALPN Protocol, expected `h2` to be available";
    const char *alert = ERR_reason_error_string(
        ERR_PACK(ERR_LIB_SSL, 0, SSL_R_TLSV1_ALERT_NO_APPLICATION_PROTOCOL));
    if (exchange->http2)
        return false;
    if (code == CURLE_SSL_CONNECT_ERROR)
        return alert != NULL && strstr(exchange->error, alert) != NULL;
    return http_exchange_status(exchange) == 403 &&
           memmem(exchange->response, exchange->response_length, text, sizeof text - 1) != NULL;
}

/* Returns whether a handshake has failed that may have offered a session. Some servers refuse
 * those, and nothing of the request was sent. */
static bool may_refuse_session(const struct http_exchange *exchange, CURLcode code)
{
    return code == CURLE_SSL_CONNECT_ERROR && !exchange->full_handshake && !exchange->began &&
           (exchange->way == CARRIED ? exchange->carried.resumes : exchange->had_tls);
}

/* Returns whether the response was read, as far as it may be. */
static bool is_complete(const struct http_exchange *exchange, CURLcode code)
{
    return code == CURLE_OK || (code == CURLE_WRITE_ERROR && http_exchange_is_long(exchange));
}

/* Returns whether the target has answered. A success counts if the request was sent whole and the
 * response is complete; another status counts earlier. Either may be too long to be read whole. */
static bool is_answered(const struct http_exchange *exchange, CURLcode code)
{
    bool complete = is_complete(exchange, code);
    bool sent = http_exchange_is_sent(exchange);
    return http_exchange_succeeds(exchange)
               ? complete && sent
               : complete || (http_exchange_status(exchange) >= 200 && !sent);
}

bool http_exchange_end(struct http_exchange *exchange, CURLcode code)
{
    struct attempt *attempt = &exchange->attempt;
    if (exchange->way == FAILED)
        return true;
    if (exchange->handshake.state == TLS_HANDSHAKE_WAITING) {
        http_exchange_postpone(exchange);
        return false;
    }
    if (exchange->way == BY_CURL_CONNECTS && code == CURLE_OK) {
        http_exchange_carry(exchange);
        return false;
    }
    long status = http_exchange_status(exchange);
    exchange->kept_descriptor = exchange->way == CARRIED
                                    ? exchange->carried.kept_descriptor
                                    : curl_loop_descriptor(&exchange->transfer);
    http_exchange_stop(exchange, !is_complete(exchange, code));
    if (refuses_http1(exchange, code)) {
        http2_targets_add(exchange->rules->http2_targets, exchange->url, clock_ms());
        http_exchange_begin(exchange);
        return false;
    }
    if (may_refuse_session(exchange, code)) {
        exchange->full_handshake = true;
        http_exchange_begin(exchange);
        return false;
    }
    long refusal = proxy_refusal(exchange);
    bool answered = refusal == 0 && is_answered(exchange, code);
    /* A server that closes an idle connection may say so to the request that has just come, which
     * it does not read (RFC 9110, section 15.5.9). */
    exchange->stale =
        refusal == 0 && (answered ? status == 408 && exchange->reused : is_stale(exchange, code));
    *attempt = (struct attempt){
        .class = answered       ? class_of_status(status)
                 : refusal != 0 ? class_of_refusal(refusal)
                                : class_of_failure(exchange, code),
        .status = (uint16_t)(answered ? status : 0),
        .duration_ms = (uint32_t)((clock_us() - exchange->started_us) / 1000u),
    };
    int socket_error = exchange->transfer.socket_error;
    attempt->lacks_descriptors =
        attempt->class == ATTEMPT_CONNECT && (socket_error == EMFILE || socket_error == ENFILE);
    if (refusal != 0 ||
        (exchange->proxy != NULL && !exchange->not_sent && attempt->class == ATTEMPT_CONNECT))
        attempt->response = slice_text(http_exchange_proxy_text(exchange, code, refusal));
    else if (!answered)
        attempt->response = slice_text(http_exchange_failure_text(exchange, code));
    else if (attempt->class != ATTEMPT_OK || exchange->shows_success)
        attempt->response = slice_of(exchange->response, exchange->response_length);
    exchange->hold_until_ms = answered ? hold_until_ms(exchange, status) : 0;
    return true;
}
