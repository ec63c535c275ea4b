/* What differs for HTTP/1.1: a connection has one request at a time, and ends with its trouble. */
#include "http/h2o/worker.h"

#include "http/wire/header_list.h"

#include <errno.h>
#include <fcntl.h>
#include <h2o/http1.h>

static_assert(HEAD_BYTES_MAX == H2O_MAX_REQLEN && HEAD_FIELDS_MAX == H2O_MAX_HEADERS,
              "both protocols have h2o's limits");

/* ---- Reading ---- */

enum {
    /* A close and a half-close look the same. But a client that half-closes does so right after its
     * request, and one that times out does so later. */
    HALF_CLOSE_MS = 50,
    TLS_ALERT = 21,
    TLS13_ALERT_BYTES = 24, /* TLS 1.3 hides a record's type, but no request is this short. */
};

static uint64_t loop_ms(const struct connection *connection)
{
    return h2o_now(h2o_socket_get_loop(connection->socket));
}

/* A client sends more, or has ended, while its request is under way. */
static void on_early_input(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    uint8_t next[TLS13_ALERT_BYTES + 1];
    (void)error;
    h2o_socket_read_stop(socket);
    ssize_t length = recv(connection->fd, next, sizeof next, MSG_PEEK);
    if (length < 0 && errno != EAGAIN) {
        LIST_FIRST(&connection->transfers)->exchange.gone = true;
        connection_cut(connection);
        return;
    }
    bool alerts =
        socket->ssl != NULL && length > 0 && (next[0] == TLS_ALERT || length == TLS13_ALERT_BYTES);
    if ((length == 0 || alerts) && loop_ms(connection) > connection->received_ms + HALF_CLOSE_MS)
        LIST_FIRST(&connection->transfers)->exchange.hung_up = true;
}

/* h2o would close after any Connection header that lacks "keep-alive". */
static bool wants_to_persist(const h2o_req_t *request)
{
    bool persists = request->version != 0x100;
    for (ssize_t at = -1; (at = h2o_find_header(&request->headers, H2O_TOKEN_CONNECTION, at)) >= 0;)
        header_connection(slice_of(request->headers.entries[at].value.base,
                                   request->headers.entries[at].value.len),
                          &persists);
    return persists;
}

/* Returns why the client has mistaken the port, or NULL. */
static const char *find_mistake(const struct connection *connection, const h2o_req_t *request)
{
    const h2o_socket_t *socket = connection->socket;
    if (connection->tls != NULL && socket->ssl == NULL)
        return "This port speaks HTTPS: the URL must begin with https://.";
    if (request->refusal.status == 400 && request->input.method.len == 0)
        return head_refuses(slice_of(socket->input->bytes, socket->input->size));
    return NULL;
}

/* h2o has stopped polling the socket, which would cost two calls of epoll_ctl() a request. It is
 * polled on without being read, so the body stays where it is, and a reset is noticed. */
static void receive(struct connection *connection, h2o_req_t *request)
{
    const char *mistake = find_mistake(connection, request);
    if (mistake != NULL) {
        request->refusal.status = 400;
        request->refusal.reason = mistake;
    }
    request->http1_is_persistent = request->refusal.status == 0 && wants_to_persist(request);
    connection->received_ms = loop_ms(connection);
    h2o_socket_read_start(connection->socket, on_early_input);
    h2o_socket_dont_read(connection->socket, 1);
}

static void each_arrival(struct connection *connection, arrival_cb cb, void *context)
{
    const h2o_buffer_t *input = connection->socket->input;
    if (input->size > 0 && LIST_EMPTY(&connection->transfers))
        cb(&(h2o_arrival_t){.req = h2o_http1_get_request(connection_h2o(connection)),
                            .bytes = input->size,
                            .memory = input->capacity},
           context);
}

/* ---- Answering ---- */

/* HTTP/1.0 has no chunks: a long answer ends with the connection. So until the answer is whole,
 * any close has to be a reset, also that of a process that is killed. */
static void set_unframed(struct connection *connection, bool unframed)
{
    const struct linger linger = {.l_onoff = unframed};
    connection->unframed = unframed;
    setsockopt(connection->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

static void answer(struct transfer *transfer, bool persists)
{
    struct connection *connection = transfer->connection;
    const struct exchange *exchange = &transfer->exchange;
    if (exchange->old && exchange->step != EXCHANGE_ANSWER)
        set_unframed(connection, true);
    if (!persists || exchange->closes || connection->unframed)
        transfer->request->http1_is_persistent = false;
    if (exchange->closes && !connection->is_cut)
        connection->drain_fd = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
}

static void release(struct transfer *transfer)
{
    struct connection *connection = transfer->connection;
    h2o_socket_dont_read(connection->socket, 0);
    if (connection->unframed && transfer->ended)
        set_unframed(connection, false);
}

/* h2o closes the connection when it has tried to write. */
static void cut(struct transfer *transfer)
{
    connection_cut(transfer->connection);
    if (!h2o_socket_is_writing(transfer->connection->socket))
        h2o_send(transfer->request, NULL, 0, H2O_SEND_STATE_ERROR);
}

/* ---- The connection ---- */

static void accept_client(struct connection *connection, h2o_accept_ctx_t *context)
{
    h2o_http1_accept(context, connection->socket, (struct timeval){0});
}

/* h2o finds the end of the input, and closes in good order. */
static void leave(struct connection *connection, uint64_t now_ms)
{
    (void)now_ms;
    if (connection->activity == IDLE)
        shutdown(connection->fd, SHUT_RD);
}

const struct protocol protocol_http1 = {.accept = accept_client,
                                        .receive = receive,
                                        .answer = answer,
                                        .release = release,
                                        .cut = cut,
                                        .each_arrival = each_arrival,
                                        .refuse = h2o_http1_refuse,
                                        .leave = leave};
