/* An HTTP thread: h2o's loop, and the life of connections.
 *
 * h2o may only be called from within its loop, which finishes what a call has begun. So the
 * wake-ups and the timer are descriptors that it polls. */
#include "http/h2o/worker.h"

#include "base/bounds.h"
#include "base/clock.h"
#include "base/thread.h"
#include "http/h2o/tls.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

enum {
    GROUP_MIN = 32,
    GROUP_MAX = 64,
    GATHER_US = 500,
    DRAIN_BYTES = 64 * 1024,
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

/* ---- The end of a connection ---- */

void connection_free_if_done(struct connection *connection)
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
    char unused[DRAIN_BYTES]; /* MSG_TRUNC copies nothing, but the sanitizers assume it does. */
    (void)error;
    ssize_t length = recv(connection->fd, unused, sizeof unused, MSG_TRUNC);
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
    if (connection->drain_fd >= 0)
        drain(connection);
    connection_free_if_done(connection);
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

/* Returns how many requests or answers are passed on together. Larger groups make fewer log
 * entries; smaller ones keep all threads busy. */
static uint32_t group_size(const struct worker *worker)
{
    uint32_t size = worker->connection_count / 4;
    return size < GROUP_MIN ? GROUP_MIN : size < GROUP_MAX ? size : GROUP_MAX;
}

/* The next answer's pointers were fetched one answer earlier. */
static void prefetch_answers(struct queue_item *item)
{
    if (item == NULL)
        return;
    const struct transfer *transfer = transfer_of(item);
    prefetch(transfer->connection, sizeof *transfer->connection);
    if (transfer->request != NULL)
        prefetch(transfer->request, sizeof *transfer->request);
    if (STAILQ_NEXT(item, next) == NULL)
        return;
    transfer = transfer_of(STAILQ_NEXT(item, next));
    prefetch(transfer, offsetof(struct transfer, exchange.headers[4]));
    prefetch(transfer->exchange.room, EXCHANGE_ROOM / 2);
}

/* Sends a few answers, and the others in later turns. Meanwhile the first clients send again, so
 * that the loop and the disk work while this thread does. Answers that have had to wait get as much
 * time as the other sockets took. */
static void send_answers(struct worker *worker)
{
    struct queue_items *unsent = &worker->unsent;
    uint64_t until_us = STAILQ_EMPTY(unsent) ? 0 : 2 * clock_us() - worker->paused_us;
    queue_take(&worker->answers, unsent);
    for (unsigned sent = 0; !STAILQ_EMPTY(unsent); sent++) {
        if (sent >= group_size(worker) && (worker->paused_us = clock_us()) >= until_us) {
            eventfd_write(worker->wake_fd, 1);
            return;
        }
        struct transfer *transfer = transfer_of(queue_items_pop(unsent));
        prefetch_answers(STAILQ_FIRST(unsent));
        handler_answer(&transfer->exchange);
    }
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
    send_answers(worker);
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
    config->max_request_entity_size = self.worker->common->options.body_bytes_max;
    config->http2.max_concurrent_requests_per_connection = BOUND_HTTP2_STREAMS;
    /* The sweep keeps the time. */
    config->http1.req_timeout = config->http2.idle_timeout = 0;
    config->http1.upgrade_to_http2 = 0;
    h2o_hostconf_t *host = h2o_config_register_host(config, h2o_iovec_init(H2O_STRLIT("*")), 65535);
    handler_register(&host->fallback_path);
    h2o_socket_buffer_prototype.allocator.max = BLOCKS_KEPT;
    /* Large bodies would go to files in /tmp. */
    h2o_socket_buffer_prototype.mmap_settings = NULL;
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

static void run_turn(h2o_loop_t *loop, int32_t wait_ms)
{
    if (h2o_evloop_run(loop, wait_ms) != 0 && errno != EINTR)
        abort();
}

/* Also takes the requests that have come meanwhile, because the loop, once woken, would put the
 * first few into a log entry of their own. Never waits. */
static void hand_over(struct worker *worker, h2o_loop_t *loop)
{
    uint64_t until_us = clock_us() + GATHER_US;
    uint32_t before;
    do {
        before = worker->arrival_count;
        if (before < group_size(worker))
            run_turn(loop, 0);
    } while (worker->arrival_count > before && clock_us() < until_us);
    worker->arrival_count = 0;
    if (queue_push_all(&worker->common->arrivals, &worker->arrivals))
        wakeup_send(&worker->common->arrived);
}

void *worker_run(void *context)
{
    struct worker *worker = context;
    struct worker_common *common = worker->common;
    h2o_loop_t *loop = h2o_evloop_create();
    pthread_setname_np(pthread_self(), "http");
    thread_leave_signals();
    /* Being woken, it does not displace the loop, which then hands over more at a time. */
    (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    self.worker = worker;
    configure(&self.config);
    h2o_context_init(&self.context, loop, &self.config);
    self.accept = (h2o_accept_ctx_t){.ctx = &self.context, .hosts = self.config.hosts};
    self.timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    h2o_socket_t *timer = watch(self.timer_fd, on_timer);
    h2o_socket_t *woken = watch(fcntl(worker->wake_fd, F_DUPFD_CLOEXEC, 0), on_woken);
    while (!self.closes || worker->connection_count > 0) {
        run_turn(loop, INT32_MAX);
        if (worker->arrival_count > 0)
            hand_over(worker, loop);
    }
    h2o_socket_close(timer);
    h2o_socket_close(woken);
    h2o_context_dispose(&self.context);
    h2o_config_dispose(&self.config);
    h2o_evloop_destroy(loop);
    common->running--;
    wakeup_send(&common->arrived);
    return NULL;
}
