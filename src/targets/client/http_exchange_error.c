/* The error texts for a request without a response: which address was tried, and how far
 * the request got. */
#include "http_exchange_internal.h"

#include "base/clock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* Formats a text into the exchange's `error`. The arguments may point into that buffer. */
__attribute__((format(printf, 2, 3))) static const char *say(struct http_exchange *exchange,
                                                             const char *format, ...)
{
    char text[sizeof exchange->error];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    memcpy(exchange->error, text, strlen(text) + 1);
    return exchange->error;
}

static const char *reason_of(const struct http_exchange *exchange, enum request_end end)
{
    if (exchange->error[0] != '\0')
        return exchange->error;
    return end == REQUEST_TIMED_OUT      ? "timed out"
           : end == REQUEST_NO_HANDSHAKE ? "the TLS handshake failed"
           : end == REQUEST_TRUNCATED    ? "the answer is too long"
                                         : "the connection broke";
}

static uint64_t seconds_of(uint64_t ms)
{
    return (ms + 500) / 1000;
}

static const char *connect_text(struct http_exchange *exchange, enum request_end end)
{
    const struct endpoint *endpoint =
        exchange->proxy != NULL ? &exchange->rules->proxy->endpoint : exchange->goal.endpoint;
    char tried[TRIED_ADDRESSES * (IP_ADDRESS_TEXT + 2)] = "";
    size_t length = 0;
    long number = 0;
    for (uint32_t i = 0; i < exchange->tried_count; i++) {
        char address[IP_ADDRESS_TEXT];
        ip_address_format(&exchange->tried[i], address);
        length += (size_t)snprintf(tried + length, sizeof tried - length, "%s%s",
                                   i == 0 ? "" : ", ", address);
    }
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_OS_ERRNO, &number);
    if (exchange->transfer.socket_error != 0)
        number = exchange->transfer.socket_error;
    if (end == REQUEST_TIMED_OUT || number == ETIMEDOUT)
        return say(exchange,
                   "Failed to connect to %s port %u: timed out, no answer in %" PRIu64 " s", tried,
                   endpoint->port, seconds_of((clock_us() - exchange->started_us) / 1000u));
    return say(exchange, "Failed to connect to %s port %u: %s", tried, endpoint->port,
               number != 0 ? strerror((int)number) : reason_of(exchange, end));
}

static const char *timeout_text(struct http_exchange *exchange, const char *peer)
{
    uint64_t seconds = seconds_of(exchange->timeout_ms);
    size_t length = exchange->body.length;
    if (!exchange->began)
        return say(exchange, "timed out in the handshake with %s; nothing was sent", peer);
    if (progress_is_too_slow(&exchange->progress))
        return say(exchange, "timed out: the line to %s moved only %" PRIu64 " bytes in an hour",
                   peer, exchange->progress.bytes);
    if (!exchange->has_arrived)
        return say(exchange,
                   "timed out while sending to %s: %zu of %zu bytes arrived, and none for %" PRIu64
                   " s",
                   peer, exchange->arrived, length, seconds);
    if (exchange->headers_seen > 0)
        return say(exchange,
                   "timed out while reading the answer of %s, after %zu bytes of its body", peer,
                   exchange->response_seen);
    return say(exchange, "timed out: %s got the whole request, and gave no answer in %" PRIu64 " s",
               peer, seconds);
}

const char *http_exchange_failure_text(struct http_exchange *exchange, enum request_end end)
{
    char peer[IP_ADDRESS_TEXT];
    if (http_exchange_is_refused(exchange))
        return say(exchange, "the target's address may not be reached: %s", exchange->refused);
    if (exchange->not_sent)
        return "not sent: it is held back";
    if (exchange->headers_seen > BOUND_RESPONSE_READ)
        return "the answer's headers are longer than 64 KiB";
    if (!exchange->transfer.has_peer)
        return exchange->tried_count > 0 &&
                       (end == REQUEST_NO_CONNECTION || end == REQUEST_TIMED_OUT)
                   ? connect_text(exchange, end)
                   : reason_of(exchange, end);
    ip_address_format(&exchange->transfer.peer, peer);
    if (end == REQUEST_TIMED_OUT)
        return timeout_text(exchange, peer);
    if (exchange->stale)
        return say(exchange, "the connection broke before an answer came from %s", peer);
    if (!exchange->client->went_out(exchange))
        return say(exchange, "%.180s (%s; nothing was sent)", reason_of(exchange, end), peer);
    return say(exchange, "%.160s (%s; %zu of %zu bytes were sent)", reason_of(exchange, end), peer,
               exchange->client->written(exchange), exchange->body.length);
}

const char *http_exchange_proxy_text(struct http_exchange *exchange, enum request_end end,
                                     long refusal)
{
    const char *name = exchange->rules->proxy->name;
    /* Proxies use either status both for wrong credentials and for a denied target. */
    if (refusal == 407 || refusal == 403)
        return say(
            exchange,
            "the proxy %.150s answered %ld: it wants other credentials, or it denies this target",
            name, refusal);
    if (refusal != 0)
        return say(exchange, "the proxy %.150s answered %ld instead of connecting to the target",
                   name, refusal);
    return say(exchange, "through the proxy %.100s: %s", name,
               http_exchange_failure_text(exchange, end));
}
