#include "http_exchange_internal.h"

#include "base/clock.h"
#include "base/list.h"
#include "base/slice_parse.h"
#include "keep_alive.h"
#include "request_head.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    CONNECT_MS_MAX = 10 * 1000,
    /* Each request in flight has both buffers. Responses are short, and libcurl sends from the body
     * itself as far as the socket takes it. */
    RECEIVE_BUFFER = 4 * 1024,
    SEND_BUFFER = 16 * 1024,
};

/* ---- State of the transfer ---- */

static struct http_exchange *exchange_of(struct curl_transfer *transfer)
{
    return container_of(transfer, struct http_exchange, transfer);
}

struct http_exchange *http_exchange_of(CURL *easy)
{
    struct curl_transfer *transfer;
    curl_easy_getinfo(easy, CURLINFO_PRIVATE, &transfer);
    return exchange_of(transfer);
}

/* ---- Callbacks of libcurl ---- */

/* Returns whether the target has answered with success, and lacks a part of the request. */
static bool must_go_on(const struct http_exchange *exchange)
{
    return http_exchange_succeeds(exchange) && !http_exchange_is_sent(exchange);
}

/* Keeps the first bytes of the body, to show them if the status is an error. Stops reading at a
 * bound, unless the rest of the request must still go out: a receiver may echo what it reads. */
static size_t on_response(char *bytes, size_t size, size_t count, void *argument)
{
    struct http_exchange *exchange = argument;
    size_t length = size * count;
    size_t room = sizeof exchange->response - exchange->response_length;
    size_t kept = length < room ? length : room;
    memcpy(exchange->response + exchange->response_length, bytes, kept);
    exchange->response_length += kept;
    exchange->response_seen += length;
    if (exchange->answer != NULL)
        encoder_bytes(exchange->answer, slice_of(bytes, length));
    return http_exchange_is_long(exchange) && !must_go_on(exchange) ? CURL_WRITEFUNC_ERROR : length;
}

/* Returns whether the response, whose headers end here, is complete without its body: the target
 * has refused a request that is not sent whole. Over HTTP/2, libcurl 7.88 would continue to send it
 * until the timeout. */
static bool is_refused_early(struct http_exchange *exchange)
{
    if (!exchange->http2 || http_exchange_status(exchange) < 300 || http_exchange_is_sent(exchange))
        return false;
    /* Part of the request may still be buffered for this connection. */
    curl_easy_setopt(exchange->transfer.easy, CURLOPT_FORBID_REUSE, 1L);
    return true;
}

/* Called for each header line, and for those of interim responses (1xx). */
static size_t on_header(char *bytes, size_t size, size_t count, void *argument)
{
    struct http_exchange *exchange = argument;
    struct slice line = slice_of(bytes, size * count);
    size_t length = line.length;
    exchange->headers_seen += length;
    if (exchange->headers_seen > BOUND_RESPONSE_READ)
        return 0;
    if (slice_take_prefix(&line, "retry-after:") && line.length <= sizeof exchange->retry_after) {
        memcpy(exchange->retry_after, line.data, line.length);
        exchange->retry_after_length = line.length;
    } else if (slice_take_prefix(&line, "keep-alive:")) {
        exchange->transfer.idle_ms_max = keep_alive_ms(line);
        exchange->carried.idle_ms_max = exchange->transfer.idle_ms_max;
    } else if (slice_is(line, "\r\n") && is_refused_early(exchange)) {
        return 0; /* Ends the transfer. */
    }
    return length;
}

static const char *refusal_of(const struct http_exchange *exchange, const struct sockaddr *address)
{
    const struct http_rules *rules = exchange->rules;
    if (exchange->barred != NULL)
        return exchange->barred;
    return exchange->proxy != NULL || rules->refuses == NULL
               ? NULL
               : rules->refuses(rules->context, address);
}

static bool allows_connection(struct curl_transfer *transfer, const struct sockaddr *address)
{
    struct http_exchange *exchange = exchange_of(transfer);
    if (http_exchange_went_out(exchange))
        return false; /* on_request() would refuse to repeat the request. */
    exchange->began = false;
    exchange->reused = false;
    const char *reason = refusal_of(exchange, address);
    if (reason == NULL)
        exchange->reached = true;
    else
        exchange->refused = reason;
    return reason == NULL;
}

/* Returns how much is left of the request's time. */
static uint64_t left_ms(const struct http_exchange *exchange)
{
    uint64_t passed_ms = (clock_us() - exchange->started_us) / 1000u;
    return passed_ms < exchange->timeout_ms ? exchange->timeout_ms - passed_ms : 0;
}

/* Returns whether the request may go out now. Without time left, the target could not answer what
 * it gets. */
static bool may_go_out(struct http_exchange *exchange)
{
    const struct http_rules *rules = exchange->rules;
    if (left_ms(exchange) == 0)
        return false;
    exchange->not_sent = !rules->allows(rules->context, exchange);
    return !exchange->not_sent;
}

/* Called when a connection is ready for the request. A second call means that libcurl repeats the
 * request because the first connection broke. */
static int on_request(void *argument, char *remote, char *local, int remote_port, int local_port)
{
    (void)remote;
    (void)local;
    (void)remote_port;
    (void)local_port;
    struct http_exchange *exchange = argument;
    if (exchange->way == BY_CURL_CONNECTS)
        return CURL_PREREQFUNC_OK; /* allows_carried() decides. */
    if (http_exchange_went_out(exchange))
        return CURL_PREREQFUNC_ABORT;
    long connected = 0;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_NUM_CONNECTS, &connected);
    exchange->reused = connected == 0;
    if (!may_go_out(exchange))
        return CURL_PREREQFUNC_ABORT;
    exchange->began = true;
    exchange->had_tls |= exchange->goal.secure;
    return CURL_PREREQFUNC_OK;
}

/* ---- Sending ---- */

static void set_constant_options(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    curl_easy_setopt(easy, CURLOPT_POST, 1L);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_FOLLOWLOCATION, 0L);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOPROXY, ""); /* Not the environment's. */
    curl_easy_setopt(easy, CURLOPT_HEADEROPT, (long)CURLHEADER_SEPARATE);
    curl_easy_setopt(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, (long)RECEIVE_BUFFER);
    curl_easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, (long)SEND_BUFFER);
    curl_easy_setopt(easy, CURLOPT_HTTPAUTH, CURLAUTH_BASIC);
    ca_store_install(exchange->rules->ca_store, easy);
    curl_easy_setopt(easy, CURLOPT_TCP_NODELAY, 1L);
    curl_easy_setopt(easy, CURLOPT_HTTP_CONTENT_DECODING, 0L);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_response);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_request);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, exchange->error);
}

bool http_exchange_set_url(struct http_exchange *exchange, struct slice url)
{
    assert(url.length < sizeof exchange->url);
    exchange->full_handshake = false;
    if (exchange->url[0] != '\0' && slice_is(url, exchange->url))
        return false;
    memcpy(exchange->url, url.data, url.length);
    exchange->url[url.length] = '\0';
    exchange->is_plain = request_head_takes(slice_text(exchange->url), &exchange->path);
    curl_url_cleanup(exchange->parsed);
    exchange->parsed = NULL;
    return true;
}

/* libcurl parses the text for each request unless it gets a parsed URL too. It still needs the text
 * when it repeats a request. */
static void set_whole_url(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    CURLUcode rc = CURLUE_OK;
    if (exchange->parsed == NULL) {
        exchange->parsed = curl_url();
        assert(exchange->parsed != NULL);
        rc = curl_url_set(exchange->parsed, CURLUPART_URL, exchange->url, 0);
    }
    curl_easy_setopt(easy, CURLOPT_URL, exchange->url);
    /* If libcurl cannot parse it, sending fails with an error message. */
    curl_easy_setopt(easy, CURLOPT_CURLU, rc == CURLUE_OK ? exchange->parsed : NULL);
}

/* Makes libcurl connect to the host without TLS, which comes later. */
static void set_connect_url(const struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    char url[ENDPOINT_HOST + 32];
    snprintf(url, sizeof url, "http://%s:%u/", exchange->goal.endpoint->host,
             exchange->goal.endpoint->port);
    curl_easy_setopt(easy, CURLOPT_URL, url); /* Copies it. */
    curl_easy_setopt(easy, CURLOPT_CURLU, NULL);
}

static void set_url(struct http_exchange *exchange)
{
    bool connects = exchange->way == BY_CURL_CONNECTS;
    curl_easy_setopt(exchange->transfer.easy, CURLOPT_CONNECT_ONLY, (long)connects);
    if (connects)
        set_connect_url(exchange);
    else
        set_whole_url(exchange);
}

static void set_blob(CURL *easy, CURLoption option, struct slice pem)
{
    struct curl_blob blob = {
        .data = (void *)(uintptr_t)pem.data, .len = pem.length, .flags = CURL_BLOB_COPY};
    curl_easy_setopt(easy, option, pem.length > 0 ? &blob : NULL);
}

void http_exchange_set_certificate(struct http_exchange *exchange, struct slice certificate,
                                   struct slice key)
{
    if (certificate.length == 0 && !exchange->certificate_set)
        return;
    exchange->certificate_set = certificate.length > 0;
    set_blob(exchange->transfer.easy, CURLOPT_SSLCERT_BLOB, certificate);
    set_blob(exchange->transfer.easy, CURLOPT_SSLKEY_BLOB, key);
}

static void reset_state(struct http_exchange *exchange)
{
    exchange->began = false;
    exchange->reused = false;
    exchange->not_sent = false;
    exchange->reached = false;
    exchange->refused = NULL;
    if (exchange->answer != NULL)
        exchange->answer->length = 0;
    exchange->response_length = 0;
    exchange->response_seen = 0;
    exchange->headers_seen = 0;
    exchange->retry_after_length = 0;
    exchange->transfer.idle_ms_max = KEEP_ALIVE_MS;
    exchange->error[0] = '\0';
    exchange->http2 = http2_targets_has(exchange->rules->http2_targets, exchange->url, clock_ms());
}

static void set_version(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION,
                     exchange->http2 ? (long)CURL_HTTP_VERSION_2TLS : (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_FORBID_REUSE, 0L);
}

static void set_proxy(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    const struct target_proxy *proxy = exchange->rules->proxy;
    bool wanted = exchange->proxy != NULL;
    if (!wanted && !exchange->proxy_set)
        return;
    bool has_user = wanted && proxy->user[0] != '\0';
    exchange->proxy_set = wanted;
    curl_easy_setopt(easy, CURLOPT_PROXY, wanted ? exchange->proxy : "");
    curl_easy_setopt(easy, CURLOPT_PROXYUSERNAME, has_user ? proxy->user : NULL);
    curl_easy_setopt(easy, CURLOPT_PROXYPASSWORD, has_user ? proxy->password : NULL);
}

/* Subtracts the time that resolving the name took. */
static void set_timeouts(const struct http_exchange *exchange)
{
    long most_ms = (long)left_ms(exchange);
    most_ms = most_ms == 0 ? 1 : most_ms; /* 0 stands for no timeout. */
    long connect_ms = most_ms < CONNECT_MS_MAX ? most_ms : CONNECT_MS_MAX;
    curl_easy_setopt(exchange->transfer.easy, CURLOPT_TIMEOUT_MS, most_ms);
    curl_easy_setopt(exchange->transfer.easy, CURLOPT_CONNECTTIMEOUT_MS, connect_ms);
}

/* Handles are made for POST, which nearly all requests are. */
static void set_method(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    exchange->method_set = exchange->method;
    curl_easy_setopt(easy, exchange->method == HTTP_POST ? CURLOPT_POST : CURLOPT_HTTPGET, 1L);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST,
                     exchange->method == HTTP_DELETE ? "DELETE" : NULL);
}

/* Gives the handle an empty cache of names. libcurl walks its whole cache after each transfer, and
 * would keep the names of all targets in one. */
static void forget_names(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    curl_easy_setopt(easy, CURLOPT_SHARE, NULL);
    curl_share_cleanup(exchange->names);
    exchange->names = curl_share_init();
    assert(exchange->names != NULL);
    curl_share_setopt(exchange->names, CURLSHOPT_SHARE, CURL_LOCK_DATA_DNS);
    curl_easy_setopt(easy, CURLOPT_SHARE, exchange->names);
}

static void begin_by_curl(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    if (exchange->method != exchange->method_set)
        set_method(exchange);
    forget_names(exchange);
    set_url(exchange);
    set_version(exchange);
    set_proxy(exchange);
    curl_easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, (long)!exchange->full_handshake);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, exchange->headers);
    curl_easy_setopt(easy, CURLOPT_RESOLVE, exchange->resolve);
    curl_easy_setopt(easy, CURLOPT_CONNECT_TO, exchange->connect_to);
    if (exchange->method == HTTP_POST)
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)exchange->body.length);
    curl_easy_setopt(
        easy, CURLOPT_FRESH_CONNECT,
        (long)(exchange->fresh || exchange->barred != NULL || exchange->way == BY_CURL_CONNECTS));
    if (exchange->method == HTTP_POST)
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, exchange->body.data);
    set_timeouts(exchange);
    exchange->in_loop = true;
    curl_loop_add(&exchange->transfer);
}

/* ---- Carried requests ---- */

static struct http_exchange *exchange_of_carried(struct carried *carried)
{
    return container_of(carried, struct http_exchange, carried);
}

static bool allows_carried(struct carried *carried)
{
    return may_go_out(exchange_of_carried(carried));
}

static void on_carried(struct carried *carried, CURLcode code)
{
    struct http_exchange *exchange = exchange_of_carried(carried);
    exchange->began = carried->began;
    exchange->reused = carried->reused;
    if (code == CURLE_OPERATION_TIMEDOUT)
        snprintf(exchange->error, sizeof exchange->error,
                 "Operation timed out after %" PRIu64 " milliseconds with %zu bytes received",
                 (clock_us() - exchange->started_us) / 1000u, exchange->response_seen);
    curl_loop_finish(&exchange->transfer, code);
}

static bool can_be_carried(const struct http_exchange *exchange)
{
    return exchange->rules->connections != NULL && exchange->is_plain &&
           exchange->method == HTTP_POST && !exchange->http2 && !exchange->certificate_set &&
           exchange->proxy == NULL && exchange->barred == NULL;
}

static void prepare_carried(struct http_exchange *exchange)
{
    static const struct carried_port port = {.allows = allows_carried, .ended = on_carried};
    struct carried *carried = &exchange->carried;
    exchange->way = CARRIED;
    request_head_write(&exchange->head, exchange->goal.endpoint, exchange->goal.secure,
                       exchange->path, exchange->headers, exchange->body.length);
    carried->port = &port;
    carried->answer_port =
        (struct response_port){.context = exchange, .header = on_header, .body = on_response};
    carried->head = encoder_slice(&exchange->head);
    carried->body = exchange->body;
    carried->error = exchange->error;
    carried->idle_ms_max = KEEP_ALIVE_MS;
    carried->until_ms = clock_ms() + left_ms(exchange);
    carried->silence_ms = CONNECT_MS_MAX;
    carried->resumes = !exchange->full_handshake;
}

bool http_exchange_begin_kept(struct http_exchange *exchange)
{
    reset_state(exchange);
    if (exchange->fresh || !can_be_carried(exchange))
        return false;
    prepare_carried(exchange);
    return connections_carry(exchange->rules->connections, &exchange->goal, &exchange->carried);
}

void http_exchange_carry(struct http_exchange *exchange)
{
    int descriptor = curl_loop_take_socket(&exchange->transfer);
    exchange->in_loop = false;
    if (descriptor < 0) { /* There are no more descriptors. */
        exchange->way = BY_CURL;
        begin_by_curl(exchange);
        return;
    }
    prepare_carried(exchange);
    connections_add(exchange->rules->connections, descriptor, &exchange->goal, &exchange->carried);
}

void http_exchange_begin(struct http_exchange *exchange)
{
    reset_state(exchange);
    exchange->way = can_be_carried(exchange) ? BY_CURL_CONNECTS : BY_CURL;
    begin_by_curl(exchange);
}

/* ---- Life ---- */

void http_exchange_open(struct http_exchange *exchange, struct curl_loop *loop,
                        const struct http_rules *rules)
{
    exchange->rules = rules;
    exchange->transfer.easy = curl_easy_init();
    assert(exchange->transfer.easy != NULL);
    set_constant_options(exchange);
    exchange->transfer.allows = allows_connection;
    curl_loop_prepare(loop, &exchange->transfer);
}

void http_exchange_cancel(struct http_exchange *exchange)
{
    carried_cancel(&exchange->carried);
    if (exchange->in_loop)
        curl_loop_remove(&exchange->transfer);
    exchange->in_loop = false;
}

void http_exchange_close(struct http_exchange *exchange)
{
    assert(!exchange->in_loop);
    carried_free(&exchange->carried);
    encoder_close(&exchange->head);
    curl_easy_cleanup(exchange->transfer.easy);
    curl_share_cleanup(exchange->names);
    curl_url_cleanup(exchange->parsed);
}
