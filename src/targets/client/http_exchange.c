#include "http_exchange_internal.h"

#include "base/clock.h"
#include "base/list.h"
#include "base/slice_parse.h"
#include "keep_alive.h"
#include "request_head.h"

#include <assert.h>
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

/* ---- The share of handshakes ---- */

/* The first request that waits is woken by its own timer. */
static void schedule_next_handshake(const struct handshake_share *share)
{
    uint64_t at_us;
    struct tls_handshake *next = handshake_share_next(share, &at_us);
    if (next == NULL)
        return;
    struct http_exchange *exchange = container_of(next, struct http_exchange, handshake);
    if (exchange->way == POSTPONED)
        curl_loop_set_timer(&exchange->transfer, at_us / 1000u + 1);
}

/* Returns whether a new connection may be made now. Only libcurl knows whether it needs one, so this
 * is asked when it wants a socket. A refusal ends the transfer, and the request is postponed. */
static bool begin_handshake(struct http_exchange *exchange)
{
    if (exchange->handshakes == NULL || !exchange->goal.secure)
        return true;
    exchange->transfer.is_metered =
        handshake_share_begin(exchange->handshakes, &exchange->handshake, clock_us());
    schedule_next_handshake(exchange->handshakes);
    return exchange->transfer.is_metered;
}

static void end_handshake(struct http_exchange *exchange)
{
    uint64_t cost_us = exchange->transfer.used_us + exchange->carried.used_us;
    exchange->transfer.is_metered = false;
    exchange->transfer.used_us = 0;
    exchange->carried.used_us = 0;
    if (exchange->handshake.state == TLS_HANDSHAKE_NONE)
        return;
    handshake_share_end(exchange->handshakes, &exchange->handshake, cost_us, clock_us());
    schedule_next_handshake(exchange->handshakes);
}

void http_exchange_postpone(struct http_exchange *exchange)
{
    curl_loop_set_timer(&exchange->transfer, 0);
    curl_loop_remove(&exchange->transfer);
    exchange->in_loop = false;
    exchange->way = POSTPONED;
    exchange->postponed_us = clock_us();
    schedule_next_handshake(exchange->handshakes);
}

/* Wakes the first request that waits, because a kept connection needs no handshake. */
static void offer_connection(const struct handshake_share *share)
{
    uint64_t at_us;
    struct tls_handshake *next = handshake_share_next(share, &at_us);
    if (next == NULL)
        return;
    struct http_exchange *exchange = container_of(next, struct http_exchange, handshake);
    if (exchange->way == POSTPONED && !exchange->fresh)
        curl_loop_set_timer(&exchange->transfer, 1);
}

/* A request that gets neither its share nor a kept connection is postponed again, in its place. */
static void resume(struct http_exchange *exchange)
{
    (void)begin_handshake(exchange);
    exchange->started_us += clock_us() - exchange->postponed_us;
    if (!http_exchange_begin_kept(exchange))
        http_exchange_begin(exchange);
}

/* ---- Callbacks of libcurl ---- */

static uint32_t idle_ms_of(const struct http_exchange *exchange)
{
    if (exchange->closes)
        return 0;
    return exchange->repeats_safely ? KEEP_ALIVE_MS_MAX : KEEP_ALIVE_MS;
}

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

static void keep_header(struct http_exchange *exchange, struct slice line)
{
    const uint8_t *colon = memchr(line.data, ':', line.length);
    if (colon == NULL || line.length > BOUND_ANSWER_HEADER_BYTES ||
        exchange->answer_header_count == BOUND_ANSWER_HEADERS)
        return;
    struct slice name = slice_of(line.data, (size_t)(colon - line.data));
    if (memchr(name.data, ' ', name.length) != NULL) /* The status line, or a folded one. */
        return;
    exchange->answer_header_count++;
    text_list_add(&exchange->answer_headers, name);
    text_list_add(&exchange->answer_headers, slice_trim(slice_after(line, name.length + 1)));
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
    if (http_exchange_status(exchange) >= (exchange->shows_success ? 200 : 300))
        keep_header(exchange, line);
    if (slice_take_prefix(&line, "retry-after:") && line.length <= sizeof exchange->retry_after) {
        memcpy(exchange->retry_after, line.data, line.length);
        exchange->retry_after_length = line.length;
    } else if (!exchange->closes && slice_take_prefix(&line, "keep-alive:")) {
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
               : http_exchange_refusal(exchange, address);
}

static bool allows_connection(struct curl_transfer *transfer, const struct sockaddr *address)
{
    struct http_exchange *exchange = exchange_of(transfer);
    if (http_exchange_went_out(exchange))
        return false;    /* on_request() would refuse to repeat the request. */
    if (exchange->began) /* A kept connection broke before the first byte. */
        curl_loop_set_timer(transfer, clock_ms() + exchange->timeout_ms);
    exchange->began = false;
    exchange->reused = false;
    const char *reason = refusal_of(exchange, address);
    /* Once it waits, no other address is tried either: the first one is the best. */
    if (exchange->handshake.state == TLS_HANDSHAKE_WAITING ||
        (reason == NULL && !begin_handshake(exchange)))
        return false;
    if (reason == NULL)
        exchange->reached = true;
    else
        exchange->refused = reason;
    if (reason == NULL && exchange->tried_count < TRIED_ADDRESSES)
        (void)ip_address_of_socket(address, &exchange->tried[exchange->tried_count++], NULL);
    return reason == NULL;
}

static bool is_delivered(struct curl_transfer *transfer)
{
    const struct http_exchange *exchange = exchange_of(transfer);
    uint16_t status = (uint16_t)http_exchange_status(exchange);
    return !exchange->is_given_up && http_exchange_is_sent(exchange) &&
           (http_exchange_succeeds(exchange) ||
            status_list_has(exchange->success_statuses, status));
}

/* Returns whether the request may go out now. If so, the target has the whole time-out from here. */
static bool may_go_out(struct http_exchange *exchange)
{
    const struct http_rules *rules = exchange->rules;
    end_handshake(exchange);
    exchange->not_sent = !rules->allows(rules->context, exchange);
    if (exchange->not_sent)
        return false;
    exchange->began = true;
    curl_loop_set_timer(&exchange->transfer,
                        progress_begin(&exchange->progress, exchange->timeout_ms, clock_ms()));
    return true;
}

/* Called when a connection is ready for the request. A second call means that libcurl repeats the
 * request because the first connection broke. */
static int on_request(void *argument, char *remote, char *local, int remote_port, int local_port)
{
    (void)local;
    (void)remote_port;
    (void)local_port;
    struct http_exchange *exchange = argument;
    if (exchange->way == BY_CURL_CONNECTS)
        return CURL_PREREQFUNC_OK; /* allows_carried() decides. */
    if (http_exchange_went_out(exchange))
        return CURL_PREREQFUNC_ABORT;
    curl_loop_connected(&exchange->transfer, remote);
    long connected = 0;
    curl_easy_getinfo(exchange->transfer.easy, CURLINFO_NUM_CONNECTS, &connected);
    exchange->reused = connected == 0;
    if (!may_go_out(exchange))
        return CURL_PREREQFUNC_ABORT;
    exchange->had_tls |= exchange->goal.secure;
    return CURL_PREREQFUNC_OK;
}

/* ---- Time-outs ---- */

/* Returns when to look at the request again; 0: it has timed out. */
static uint64_t look(struct http_exchange *exchange)
{
    size_t written = http_exchange_written(exchange);
    size_t queued = exchange->way == CARRIED ? carried_queued(&exchange->carried)
                                             : curl_loop_queued(&exchange->transfer);
    exchange->arrived = written > queued ? written - queued : 0;
    exchange->has_arrived = written >= exchange->body.length && queued == 0;
    if (exchange->method == HTTP_GET)
        return progress_look(&exchange->progress, exchange->response_seen, false, clock_ms());
    return progress_look(&exchange->progress, exchange->arrived, exchange->has_arrived, clock_ms());
}

static void on_timer(struct curl_transfer *transfer)
{
    struct http_exchange *exchange = exchange_of(transfer);
    if (exchange->way == POSTPONED) {
        resume(exchange);
        return;
    }
    uint64_t next_ms = exchange->began ? look(exchange) : 0;
    if (next_ms != 0)
        curl_loop_set_timer(transfer, next_ms);
    else
        curl_loop_finish(transfer, CURLE_OPERATION_TIMEDOUT);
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
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPIDLE, (long)BOUND_TCP_SILENCE_SECONDS);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPINTVL, (long)BOUND_TCP_SILENCE_SECONDS);
    curl_easy_setopt(easy, CURLOPT_HTTP_CONTENT_DECODING, 0L);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_response);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_request);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, exchange);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, exchange->error);
}

/* If libcurl cannot make a handle, the request fails to start, and the next one tries again. */
static void make_handle(struct http_exchange *exchange, struct curl_loop *loop)
{
    if (exchange->transfer.easy != NULL)
        return;
    exchange->transfer.easy = curl_easy_init();
    set_constant_options(exchange);
    curl_loop_prepare(loop, &exchange->transfer);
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
        rc = curl_url_set(exchange->parsed, CURLUPART_URL, exchange->url, 0);
    }
    /* If libcurl cannot parse it, sending fails with an error message. */
    curl_easy_setopt(easy, CURLOPT_CURLU, rc == CURLUE_OK ? exchange->parsed : NULL);
    curl_easy_setopt(easy, CURLOPT_URL, exchange->url);
}

/* Makes libcurl connect to the host without TLS, which comes later. */
static void set_connect_url(const struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    char url[ENDPOINT_HOST + 32];
    snprintf(url, sizeof url, "http://%s:%u/", exchange->goal.endpoint->host,
             exchange->goal.endpoint->port);
    curl_easy_setopt(easy, CURLOPT_CURLU, NULL); /* First: since 8.12 it clears the URL. */
    curl_easy_setopt(easy, CURLOPT_URL, url);    /* Copies it. */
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
    make_handle(exchange, exchange->transfer.loop);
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
    exchange->tried_count = 0;
    exchange->is_given_up = false;
    exchange->progress = (struct progress){0};
    if (exchange->answer != NULL)
        exchange->answer->length = 0;
    exchange->response_length = 0;
    exchange->response_seen = 0;
    exchange->headers_seen = 0;
    exchange->answer_headers.length = 0;
    exchange->answer_header_count = 0;
    exchange->retry_after_length = 0;
    exchange->transfer.idle_ms_max = idle_ms_of(exchange);
    exchange->error[0] = '\0';
    exchange->http2 = http2_targets_has(exchange->rules->http2_targets, exchange->url, clock_ms());
}

static void set_version(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION,
                     exchange->http2 ? (long)CURL_HTTP_VERSION_2TLS : (long)CURL_HTTP_VERSION_1_1);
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

/* Limits the wait for a connection, less the time that resolving the name took. libcurl divides its
 * own limit among the addresses. */
static void set_timeouts(struct http_exchange *exchange)
{
    uint64_t passed_ms = (clock_us() - exchange->started_us) / 1000u;
    uint64_t left_ms = passed_ms < exchange->timeout_ms ? exchange->timeout_ms - passed_ms : 1;
    curl_easy_setopt(exchange->transfer.easy, CURLOPT_CONNECTTIMEOUT_MS,
                     (long)(left_ms < CONNECT_MS_MAX ? left_ms : CONNECT_MS_MAX));
    curl_loop_set_timer(&exchange->transfer, clock_ms() + left_ms);
}

/* Handles are made for POST, which nearly all requests are. */
static void set_method(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    exchange->method_set = exchange->method;
    curl_easy_setopt(easy, http_method_has_body(exchange->method) ? CURLOPT_POST : CURLOPT_HTTPGET,
                     1L);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, http_method_text(exchange->method));
}

/* Gives the handle an empty cache of names. libcurl walks its whole cache after each transfer, and
 * would keep the names of all targets in one. */
static void forget_names(struct http_exchange *exchange)
{
    CURL *easy = exchange->transfer.easy;
    curl_easy_setopt(easy, CURLOPT_SHARE, NULL);
    curl_share_cleanup(exchange->names);
    exchange->names = curl_share_init();
    curl_share_setopt(exchange->names, CURLSHOPT_SHARE, CURL_LOCK_DATA_DNS);
    curl_easy_setopt(easy, CURLOPT_SHARE, exchange->names);
}

static void begin_by_curl(struct http_exchange *exchange)
{
    make_handle(exchange, exchange->transfer.loop);
    CURL *easy = exchange->transfer.easy;
    if (exchange->method != exchange->method_set)
        set_method(exchange);
    /* The first use of the authorities reads their files, which is no cost of a handshake. */
    if (exchange->goal.secure && exchange->way == BY_CURL)
        (void)ca_store_authorities(exchange->rules->ca_store);
    forget_names(exchange);
    set_url(exchange);
    set_version(exchange);
    set_proxy(exchange);
    curl_easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, (long)!exchange->full_handshake);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, exchange->headers);
    curl_easy_setopt(easy, CURLOPT_RESOLVE, exchange->resolve);
    curl_easy_setopt(easy, CURLOPT_CONNECT_TO, exchange->connect_to);
    if (http_method_has_body(exchange->method))
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)exchange->body.length);
    curl_easy_setopt(easy, CURLOPT_FORBID_REUSE,
                     (long)(exchange->closes && exchange->way == BY_CURL));
    curl_easy_setopt(
        easy, CURLOPT_FRESH_CONNECT,
        (long)(exchange->fresh || exchange->barred != NULL || exchange->way == BY_CURL_CONNECTS));
    if (http_method_has_body(exchange->method))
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
    struct http_exchange *exchange = exchange_of_carried(carried);
    exchange->reused = carried->reused;
    exchange->transfer.has_peer = true;
    exchange->transfer.peer = carried->peer;
    return may_go_out(exchange);
}

static void on_carried(struct carried *carried, CURLcode code)
{
    curl_loop_finish(&exchange_of_carried(carried)->transfer, code);
}

static bool can_be_carried(const struct http_exchange *exchange)
{
    return exchange->rules->connections != NULL && exchange->is_plain &&
           http_method_has_body(exchange->method) && !exchange->http2 &&
           !exchange->certificate_set && exchange->proxy == NULL && exchange->barred == NULL;
}

static void prepare_carried(struct http_exchange *exchange)
{
    static const struct carried_port port = {.allows = allows_carried, .ended = on_carried};
    struct carried *carried = &exchange->carried;
    exchange->way = CARRIED;
    request_head_write(&exchange->head, http_method_text(exchange->method), exchange->goal.endpoint,
                       exchange->goal.secure, exchange->path, exchange->headers,
                       exchange->body.length);
    carried->port = &port;
    carried->answer_port =
        (struct response_port){.context = exchange, .header = on_header, .body = on_response};
    carried->head = encoder_slice(&exchange->head);
    carried->body = exchange->body;
    carried->error = exchange->error;
    carried->idle_ms_max = idle_ms_of(exchange);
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
    prepare_carried(exchange);
    exchange->carried.peer = exchange->transfer.peer;
    if (descriptor >= 0 && connections_add(exchange->rules->connections, descriptor,
                                           &exchange->goal, &exchange->carried))
        return;
    exchange->way = BY_CURL; /* There are no more descriptors. */
    begin_by_curl(exchange);
}

void http_exchange_begin(struct http_exchange *exchange)
{
    reset_state(exchange);
    exchange->way = can_be_carried(exchange) ? BY_CURL_CONNECTS : BY_CURL;
    begin_by_curl(exchange);
}

void http_exchange_fail(struct http_exchange *exchange, enum attempt_class class, const char *text)
{
    reset_state(exchange);
    snprintf(exchange->error, sizeof exchange->error, "%s", text);
    exchange->way = FAILED;
    exchange->attempt =
        (struct attempt){.class = class,
                         .duration_ms = (uint32_t)((clock_us() - exchange->started_us) / 1000u),
                         .response = slice_text(exchange->error)};
    exchange->hold_until_ms = 0;
    exchange->stale = false;
    curl_loop_set_timer(&exchange->transfer, clock_ms() + 1);
}

/* ---- Life ---- */

void http_exchange_open(struct http_exchange *exchange, struct curl_loop *loop,
                        const struct http_rules *rules)
{
    exchange->rules = rules;
    exchange->transfer.allows = allows_connection;
    exchange->transfer.is_delivered = is_delivered;
    exchange->transfer.on_timer = on_timer;
    make_handle(exchange, loop);
}

void http_exchange_stop(struct http_exchange *exchange, bool is_given_up)
{
    curl_loop_set_timer(&exchange->transfer, 0);
    exchange->is_given_up = is_given_up;
    carried_cancel(&exchange->carried);
    if (exchange->in_loop)
        curl_loop_remove(&exchange->transfer);
    exchange->in_loop = false;
    end_handshake(exchange);
    if (!is_given_up && exchange->handshakes != NULL &&
        (exchange->reused || exchange->kept_descriptor >= 0))
        offer_connection(exchange->handshakes);
}

void http_exchange_cancel(struct http_exchange *exchange)
{
    http_exchange_stop(exchange, true);
}

void http_exchange_close(struct http_exchange *exchange)
{
    assert(!exchange->in_loop);
    carried_free(&exchange->carried);
    encoder_close(&exchange->head);
    encoder_close(&exchange->answer_headers);
    curl_easy_cleanup(exchange->transfer.easy);
    curl_share_cleanup(exchange->names);
    curl_url_cleanup(exchange->parsed);
}
