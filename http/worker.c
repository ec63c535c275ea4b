/* An HTTP thread: h2o's loop, the life of connections, and answers on their way out.
 *
 * h2o may only be called from within its loop, which finishes what a call has begun. So the
 * wake-ups and the timer are descriptors that it polls. */
#include "http/worker.h"

#include "base/clock.h"
#include "base/thread.h"
#include "http/problem.h"
#include "http/tls.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <h2o.h>
#include <netinet/tcp.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

enum {
    /* h2o encrypts all that it is given at once, so it gets a long answer in pieces. */
    PIECE_BYTES = 256 * 1024,
    BUFFERS_KEPT = 512, /* h2o keeps 16, too few for some hundred clients. */
    FRAME_BYTES = 16384,
    DRAIN_MS = 2000,
};

/* This is h2o's state on this thread. */
static __thread struct {
    struct worker *worker;
    h2o_globalconf_t config;
    h2o_context_t context;
    h2o_accept_ctx_t accept;
    int timer_fd;
    bool sweeps; /* The timer runs. */
    bool closes;
} self;

/* It lives in the pool of h2o's request, and so tells when that ends. */
struct generator {
    h2o_generator_t base;
    struct transfer *transfer;
};

/* LeakSanitizer asks these. h2o has no call that frees the buffers which a thread keeps for reuse,
 * and it forgets to free its context's queue. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:h2o_mem_alloc_recycle\nleak:h2o_multithread_create_queue\n";
}
const char *__lsan_default_options(void);
const char *__lsan_default_options(void)
{
    return "print_suppressions=0";
}

static struct connection *connection_of(const h2o_req_t *request)
{
    return request->conn->callbacks->get_socket(request->conn)->on_close.data;
}

/* ---- The end of a connection ---- */

static void free_if_done(struct connection *connection)
{
    if (connection->socket != NULL || !LIST_EMPTY(&connection->transfers))
        return;
    LIST_REMOVE(connection, link);
    connection->worker->connection_count--;
    connection->worker->common->connection_count--;
    tls_free(connection->tls);
    free(connection);
}

static void on_drained(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    (void)error;
    ssize_t length = recv(connection->fd, NULL, PIECE_BYTES, MSG_TRUNC);
    if (length == 0 || (length < 0 && errno != EAGAIN) || connection->is_cut)
        h2o_socket_close(socket);
}

static void on_socket_closed(void *context);

static void open_socket(struct connection *connection, int flags)
{
    connection->socket = h2o_evloop_socket_create(self.context.loop, connection->fd, flags);
    connection->socket->on_close.cb = on_socket_closed;
    connection->socket->on_close.data = connection;
}

/* A refusal such as 413 is sent while its client still sends. If the socket were closed with bytes
 * unread, the kernel would reset the connection, and the client might lose the answer (RFC 9112,
 * section 9.6). So a second descriptor keeps the socket for a while. */
static void drain(struct connection *connection)
{
    connection->fd = connection->drain_fd;
    connection->drain_fd = -1;
    connection->drain_until_ms = clock_ms() + DRAIN_MS;
    shutdown(connection->fd, SHUT_WR);
    open_socket(connection, H2O_SOCKET_FLAG_DONT_READ);
    h2o_socket_read_start(connection->socket, on_drained);
}

static void on_socket_closed(void *context)
{
    struct connection *connection = context;
    connection->socket = NULL;
    connection->protocol = NULL;
    free(connection->arriving);
    connection->arriving = NULL;
    if (connection->drain_fd >= 0)
        drain(connection);
    free_if_done(connection);
}

/* ---- Requests ---- */

static void transfer_free(struct transfer *transfer)
{
    struct connection *connection = transfer->connection;
    LIST_REMOVE(transfer, link);
    encoder_close(&transfer->exchange.owned);
    arena_close(&transfer->exchange.arena);
    free(transfer);
    free_if_done(connection);
}

static void give_to_loop(struct transfer *transfer)
{
    encoder_close(&transfer->exchange.owned);
    transfer->away = true;
    transfer->connection->unanswered++;
    STAILQ_INSERT_TAIL(&self.worker->arrivals, &transfer->exchange.item, next);
}

/* h2o can send nothing more for it. */
static void end_transfer(struct transfer *transfer)
{
    if (transfer->exchange.step == EXCHANGE_PART)
        give_to_loop(transfer);
    else
        transfer_free(transfer);
}

static void on_request_disposed(void *memory)
{
    struct transfer *transfer = ((struct generator *)memory)->transfer;
    struct connection *connection = transfer->connection;
    if (connection->protocol->release != NULL)
        connection->protocol->release(connection);
    transfer->request = NULL;
    atomic_store_explicit(&transfer->exchange.gone, true, memory_order_relaxed);
    if (!transfer->away)
        end_transfer(transfer);
}

static void on_proceed(h2o_generator_t *generator, h2o_req_t *request);

/* A request that has a status already is refused with it, for `res.reason`. */
static int on_request(h2o_handler_t *handler, h2o_req_t *request)
{
    struct connection *connection = connection_of(request);
    (void)handler;
    if (request->res.status == 0 &&
        request->entity.len > self.worker->common->options.body_bytes_max) {
        request->res.status = 413;
        request->res.reason = FAULT_BODY;
    }
    struct transfer *transfer = connection->protocol->read(connection, request);
    struct exchange *exchange = &transfer->exchange;
    if (request->res.status != 0) {
        exchange->refusal = request->res.status;
        exchange->fault = request->res.reason;
        exchange->body = slice_of(NULL, 0);
    }
    exchange->outbox = &self.worker->outbox;
    exchange->spare = connection->spare;
    transfer->is_head = slice_is(exchange->method, "HEAD");
    transfer->connection = connection;
    transfer->request = request;
    transfer->generator =
        h2o_mem_alloc_shared(&request->pool, sizeof(struct generator), on_request_disposed);
    *transfer->generator = (struct generator){.base.proceed = on_proceed, .transfer = transfer};
    LIST_INSERT_HEAD(&connection->transfers, transfer, link);
    connection->steps++;
    give_to_loop(transfer);
    return 0;
}

/* ---- What h2o refuses by itself ---- */

static void on_own_refusal(h2o_ostream_t *stream, h2o_req_t *request, h2o_iovec_t *buffers,
                           size_t count, h2o_send_state_t state)
{
    (void)buffers;
    (void)count;
    (void)state;
    request->_ostr_top = stream->next;
    request->res.headers.size = 0;
    if (request->res.status == 413)
        request->res.reason = FAULT_BODY;
    else if (request->version < 0x200)
        request->res.reason = "The body's chunks are malformed.";
    else
        request->res.reason = "A header has a character that is not allowed.";
    on_request(NULL, request);
}

/* Drops h2o's answer in plain text, so that the loop answers in JSON, logs and counts. */
static void on_response(h2o_filter_t *filter, h2o_req_t *request, h2o_ostream_t **slot)
{
    (void)filter;
    if (request->_generator->proceed == on_proceed)
        h2o_setup_next_ostream(request, slot);
    else
        h2o_add_ostream(request, sizeof(h2o_ostream_t), slot)->do_send = on_own_refusal;
}

/* ---- Answers ---- */

static void begin_answer(struct transfer *transfer)
{
    struct connection *connection = transfer->connection;
    const struct exchange *exchange = &transfer->exchange;
    h2o_req_t *request = transfer->request;
    bool sized = exchange->step == EXCHANGE_ANSWER && !status_is_bodiless(exchange->status);
    request->res.status = exchange->status;
    request->res.reason = status_phrase(exchange->status);
    request->res.content_length = sized ? exchange->content.length : SIZE_MAX;
    h2o_vector_reserve(&request->pool, &request->res.headers, exchange->header_count);
    for (uint32_t i = 0; i < exchange->header_count; i++) {
        const struct head_field *header = &exchange->headers[i];
        h2o_add_header_by_str(&request->pool, &request->res.headers,
                              (const char *)header->name.data, header->name.length,
                              request->version >= 0x200, NULL, (const char *)header->value.data,
                              header->value.length);
    }
    connection->protocol->answer(transfer, !connection->spare && !self.worker->common->ending);
    transfer->begun = true;
    h2o_start_response(request, &transfer->generator->base);
}

/* May free the transfer. */
static void send_piece(struct transfer *transfer)
{
    const struct exchange *exchange = &transfer->exchange;
    size_t left = exchange->content.length - transfer->sent;
    h2o_iovec_t piece = h2o_iovec_init(exchange->content.data + transfer->sent,
                                       left < PIECE_BYTES ? left : PIECE_BYTES);
    bool last = piece.len == left && exchange->step != EXCHANGE_PART;
    transfer->sent += piece.len;
    h2o_send(transfer->request, &piece, piece.len > 0,
             last ? H2O_SEND_STATE_FINAL : H2O_SEND_STATE_IN_PROGRESS);
}

static void on_proceed(h2o_generator_t *generator, h2o_req_t *request)
{
    struct transfer *transfer = ((struct generator *)generator)->transfer;
    (void)request;
    if (transfer->sent < transfer->exchange.content.length)
        send_piece(transfer);
    else
        give_to_loop(transfer);
}

static void take_from_loop(struct transfer *transfer)
{
    struct connection *connection = transfer->connection;
    const struct exchange *exchange = &transfer->exchange;
    transfer->away = false;
    connection->unanswered--;
    transfer->since_ms = 0;
    transfer->sent = 0;
    if (exchange->step == EXCHANGE_ANSWER)
        self.worker->sent_bytes += exchange->owned.capacity;
    if (transfer->request == NULL) {
        end_transfer(transfer);
        return;
    }
    if (!transfer->begun)
        begin_answer(transfer);
    if (exchange->step == EXCHANGE_CUT) {
        connection->protocol->cut(transfer);
        return;
    }
    if (transfer->is_head || status_is_bodiless(exchange->status))
        transfer->sent = exchange->content.length;
    send_piece(transfer);
}

/* ---- The beginning of a connection ---- */

static void speak(struct connection *connection, const struct protocol *protocol)
{
    connection->protocol = protocol;
    protocol->accept(connection, &self.accept);
}

static void on_handshake(h2o_socket_t *socket, const char *error)
{
    if (error != NULL) {
        h2o_socket_close(socket);
        return;
    }
    h2o_iovec_t chosen = h2o_socket_ssl_get_selected_protocol(socket);
    bool http2 = slice_is(slice_of(chosen.base, chosen.len), "h2");
    speak(socket->on_close.data, http2 ? &protocol_http2 : &protocol_http1);
}

/* h2o does not notice that a client has ended TLS, and would keep all that it sends afterwards.
 * When h2o ends TLS itself, only the socket is left of the connection. */
static void on_tls_event(const SSL *ssl, int event, int value)
{
    (void)value;
    if ((event & SSL_CB_ALERT) == 0)
        return;
    const h2o_socket_t *socket = BIO_get_data(SSL_get_rbio(ssl));
    struct connection *connection = socket->on_close.data;
    if ((event & SSL_CB_WRITE) != 0)
        connection->closing = true;
    else
        connection->ended = true;
}

void threads_prepare_tls(struct ssl_ctx_st *tls, bool http2)
{
    tls_offer_protocols(tls, http2);
    SSL_CTX_set_info_callback(tls, on_tls_event);
}

/* A client that speaks plain HTTP to a TLS port gets an error in plain HTTP. */
static void on_first_bytes(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    if (error != NULL)
        h2o_socket_close(socket);
    else if (socket->input->size > 0 && isupper((uint8_t)socket->input->bytes[0]))
        speak(connection, &protocol_http1);
    else
        h2o_socket_ssl_handshake(socket, connection->tls, NULL, on_handshake);
}

static void open_connection(struct connection *connection)
{
    int on = 1;
    setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    LIST_INSERT_HEAD(&self.worker->connections, connection, link);
    connection->since_ms = clock_ms();
    open_socket(connection, H2O_SOCKET_FLAG_IS_ACCEPTED_CONNECTION);
    if (connection->tls == NULL)
        speak(connection, &protocol_http1);
    else
        h2o_socket_read_start(connection->socket, on_first_bytes);
}

/* ---- The thread ---- */

/* The timer stops while there is nothing to watch. */
static void run_timer(bool runs)
{
    struct timespec every = {.tv_nsec = runs ? SWEEP_MS * 1000000L : 0};
    struct itimerspec timer = {.it_interval = every, .it_value = every};
    if (runs != self.sweeps)
        timerfd_settime(self.timer_fd, 0, &timer, NULL);
    self.sweeps = runs;
}

static void on_timer(h2o_socket_t *socket, const char *error)
{
    uint64_t count;
    (void)socket;
    (void)error;
    if (read(self.timer_fd, &count, sizeof count) > 0)
        run_timer(worker_sweep(self.worker));
}

static void on_woken(h2o_socket_t *socket, const char *error)
{
    struct worker *worker = self.worker;
    struct queue_items items = STAILQ_HEAD_INITIALIZER(items);
    struct queue_item *item;
    eventfd_t count;
    (void)socket;
    (void)error;
    eventfd_read(worker->wake_fd, &count);
    queue_take(&worker->answers, &items);
    while ((item = queue_items_pop(&items)) != NULL)
        take_from_loop(container_of(item, struct transfer, exchange.item));
    queue_take(&worker->accepted, &items);
    while ((item = queue_items_pop(&items)) != NULL) {
        open_connection(container_of(item, struct connection, item));
        run_timer(true);
    }
    if (worker->common->deadline_ms != 0 && !self.closes) {
        self.closes = true;
        worker_sweep(worker);
    }
}

static void configure(h2o_globalconf_t *config)
{
    h2o_config_init(config);
    config->server_name = h2o_iovec_init(NULL, 0);
    /* on_request() has the exact limit. HTTP/2 must never reach this one, since h2o would tell the
     * client to repeat the request. */
    config->max_request_entity_size = self.worker->common->options.body_bytes_max + FRAME_BYTES + 1;
    config->http1.upgrade_to_http2 = 0;
    h2o_hostconf_t *host = h2o_config_register_host(config, h2o_iovec_init(H2O_STRLIT("*")), 65535);
    h2o_create_handler(&host->fallback_path, sizeof(h2o_handler_t))->on_req = on_request;
    h2o_create_filter(&host->fallback_path, sizeof(h2o_filter_t))->on_setup_ostream = on_response;
    h2o_socket_buffer_prototype.allocator.max = BUFFERS_KEPT;
    /* Large bodies would go to files in /tmp. */
    h2o_socket_buffer_prototype.mmap_settings = NULL;
}

/* h2o's time-outs follow the wall clock, so its loop must not run them. */
static void set_timeouts(void (*set)(h2o_loop_t *loop, h2o_timeout_t *timeout))
{
    set(self.context.loop, &self.context.http1.req_timeout);
    set(self.context.loop, &self.context.http2.idle_timeout);
}

static h2o_socket_t *watch(int fd, h2o_socket_cb on_readable)
{
    if (fd < 0)
        abort();
    h2o_socket_t *socket =
        h2o_evloop_socket_create(self.context.loop, fd, H2O_SOCKET_FLAG_DONT_READ);
    h2o_socket_read_start(socket, on_readable);
    return socket;
}

void *worker_run(void *context)
{
    struct worker *worker = context;
    struct worker_common *common = worker->common;
    h2o_loop_t *loop = h2o_evloop_create();
    pthread_setname_np(pthread_self(), "http");
    thread_leave_signals();
    self.worker = worker;
    configure(&self.config);
    h2o_context_init(&self.context, loop, &self.config);
    set_timeouts(h2o_timeout__do_dispose);
    self.accept = (h2o_accept_ctx_t){.ctx = &self.context, .hosts = self.config.hosts};
    self.timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    h2o_socket_t *timer = watch(self.timer_fd, on_timer);
    h2o_socket_t *woken = watch(fcntl(worker->wake_fd, F_DUPFD_CLOEXEC, 0), on_woken);
    while (!self.closes || worker->connection_count > 0) {
        if (h2o_evloop_run(loop, INT32_MAX) != 0 && errno != EINTR)
            abort();
        if (queue_push_all(&common->arrivals, &worker->arrivals))
            uv_async_send(&common->arrived);
    }
    h2o_socket_close(timer);
    h2o_socket_close(woken);
    set_timeouts(h2o_timeout__do_init);
    h2o_context_dispose(&self.context);
    h2o_config_dispose(&self.config);
    h2o_evloop_destroy(loop);
    common->running--;
    uv_async_send(&common->arrived);
    return NULL;
}
