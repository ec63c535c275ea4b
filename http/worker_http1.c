/* HTTP/1.1 with h2o.
 *
 * h2o's parsers take requests whose end is in doubt, and refuse others without a reason. They are
 * compiled under other names (cmake/sources.cmake), and two functions here take their place: each
 * head is read once, by head.h, and chunks by chunked.h. */
#include "http/worker.h"

#include "http/wire/chunked.h"

#include <errno.h>
#include <fcntl.h>
#include <h2o.h>
#include <h2o/http1.h>

static_assert(HEAD_BYTES_MAX == H2O_MAX_REQLEN, "h2o waits for no longer head");

enum { PARSE_FAILED = -1, PARSE_MORE = -2 };

/* Both are laid out as in picohttpparser.h. */
struct phr_header {
    const char *name;
    size_t name_length;
    const char *value;
    size_t value_length;
};

struct phr_chunked_decoder {
    size_t left;
    char consume_trailer; /* h2o sets it, and clears the rest. */
    uint8_t state;
    uint16_t length;
};

int phr_parse_request(const char *bytes, size_t length, const char **method, size_t *method_length,
                      const char **path, size_t *path_length, int *minor_version,
                      struct phr_header *headers, size_t *header_count, size_t length_before);
ssize_t phr_decode_chunked(struct phr_chunked_decoder *decoder, char *bytes, size_t *length);

/* ---- Reading ---- */

ssize_t phr_decode_chunked(struct phr_chunked_decoder *decoder, char *bytes, size_t *length)
{
    struct chunked chunked = {
        .left = decoder->left, .state = decoder->state, .length = decoder->length};
    ssize_t rest = chunked_decode(&chunked, bytes, length);
    decoder->left = chunked.left;
    decoder->state = chunked.state;
    decoder->length = chunked.length;
    return rest;
}

static struct slice moved(struct slice text, const uint8_t *from, const uint8_t *to)
{
    return text.data == NULL ? text : slice_of(to + (text.data - from), text.length);
}

/* Copies the head, since h2o moves its input while the body arrives. */
static struct transfer *keep_head(const struct head *head, struct slice bytes)
{
    size_t fields_bytes = head->field_count * sizeof *head->fields;
    struct transfer *transfer = transfer_new(fields_bytes + bytes.length);
    struct exchange *exchange = &transfer->exchange;
    struct head_field *fields = (struct head_field *)(transfer + 1);
    uint8_t *copy = (uint8_t *)fields + fields_bytes;
    memcpy(copy, bytes.data, bytes.length);
    for (uint32_t i = 0; i < head->field_count; i++) {
        fields[i].name = moved(head->fields[i].name, bytes.data, copy);
        fields[i].value = moved(head->fields[i].value, bytes.data, copy);
    }
    exchange->method = moved(head->method, bytes.data, copy);
    exchange->target = moved(head->target, bytes.data, copy);
    exchange->fields = fields;
    exchange->field_count = head->field_count;
    exchange->old = head->old;
    transfer->persists = head->persists;
    return transfer;
}

/* h2o is told only of the fields that frame the body. It makes their names lower case in place. */
static size_t pass_framing(const struct head *head, bool body_began, struct phr_header *headers)
{
    const char *wanted[2] = {head->chunked ? "transfer-encoding" : "content-length", "expect"};
    size_t count = head->continues && !body_began ? 2 : 1;
    if (!head->chunked && head->body_bytes == 0)
        return 0;
    for (size_t i = 0; i < count; i++) {
        const struct head_field *field =
            &head->fields[head_find(head->fields, head->field_count, wanted[i])];
        headers[i] = (struct phr_header){(const char *)field->name.data, field->name.length,
                                         (const char *)field->value.data, field->value.length};
    }
    return count;
}

static struct slice input_of(const struct connection *connection)
{
    const h2o_buffer_t *input = connection->socket->input;
    return slice_of(input->bytes, input->size);
}

/* Returns the status to refuse the head with, or 0. */
static int read_head(struct connection *connection, struct slice bytes, struct head *head,
                     const char **ret_fault)
{
    size_t body_max = connection->worker->common->options.body_bytes_max;
    int status = head_read(bytes, head, ret_fault);
    connection->arriving = keep_head(head, bytes);
    if (status != 0 || head->body_bytes <= body_max)
        return status;
    *ret_fault = FAULT_BODY;
    return 413;
}

/* What is refused looks to h2o like a request without a body, so that it reaches the handler. The
 * arguments point into h2o's request, which leads to the connection. */
int phr_parse_request(const char *bytes, size_t length, const char **method, size_t *method_length,
                      const char **path, size_t *path_length, int *minor_version,
                      struct phr_header *headers, size_t *header_count, size_t length_before)
{
    h2o_req_t *request = container_of(method, h2o_req_t, input.method.base);
    h2o_socket_t *socket = request->conn->callbacks->get_socket(request->conn);
    struct connection *connection = socket->on_close.data;
    struct head head;
    (void)bytes;
    (void)length_before;
    connection->http1.request = request;
    if (connection->is_cut)
        return PARSE_FAILED;
    /* h2o chooses its handler by these, and there is only one. */
    *method = "GET";
    *method_length = strlen(*method);
    *path = "/";
    *path_length = 1;
    *minor_version = 1;
    *header_count = 0;
    if (socket->input->size > 0)
        h2o_buffer_consume(&socket->input, head_skip(input_of(connection)));
    struct slice input = input_of(connection);
    const char *fault = connection->tls != NULL && socket->ssl == NULL
                            ? "This port speaks HTTPS: the URL must begin with https://."
                            : head_refuses(input);
    size_t head_bytes = head_length(input, &connection->http1.seen);
    if (fault == NULL && head_bytes == 0 && length < HEAD_BYTES_MAX)
        return PARSE_MORE;
    connection->http1.seen = 0;
    if (fault == NULL && (head_bytes == 0 || head_bytes > HEAD_BYTES_MAX))
        fault = FAULT_HEAD;
    request->res.status =
        fault != NULL ? 400
                      : read_head(connection, slice_of(input.data, head_bytes), &head, &fault);
    if (request->res.status != 0) {
        request->res.reason = fault;
        return 0;
    }
    *minor_version = !head.old;
    *header_count = pass_framing(&head, input.length > head_bytes, headers);
    return (int)head_bytes;
}

/* A client sends more, or has ended, while its request is under way. */
static void on_early_input(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    char byte;
    (void)error;
    h2o_socket_read_stop(socket);
    if (recv(connection->fd, &byte, 1, MSG_PEEK) >= 0 || errno == EAGAIN)
        return;
    LIST_FIRST(&connection->transfers)->exchange.gone = true;
    connection_cut(connection);
}

/* h2o has stopped polling the socket, which would cost two calls of epoll_ctl() a request. It is
 * polled on without being read, so the body stays where it is, and h2o does not close the
 * connection before it has something to write. */
static struct transfer *read_request(struct connection *connection, h2o_req_t *request)
{
    struct transfer *transfer =
        connection->arriving != NULL ? connection->arriving : transfer_new(0);
    connection->arriving = NULL;
    transfer->exchange.body = slice_of(request->entity.base, request->entity.len);
    h2o_socket_read_start(connection->socket, on_early_input);
    h2o_socket_dont_read(connection->socket, 1);
    return transfer;
}

static void release(struct connection *connection)
{
    h2o_socket_dont_read(connection->socket, 0);
}

static struct input measure(struct connection *connection)
{
    const h2o_buffer_t *input = connection->socket->input;
    return (struct input){.arriving = LIST_EMPTY(&connection->transfers) && input->size > 0,
                          .reads = LIST_EMPTY(&connection->transfers),
                          .bytes = input->size,
                          .capacity = input->bytes == NULL ? 0 : input->capacity};
}

static bool refuse(struct connection *connection, int status, const char *fault)
{
    h2o_req_t *request = connection->http1.request;
    if (h2o_socket_is_writing(connection->socket)) /* h2o is still sending "100 Continue". */
        return false;
    request->res.status = status;
    request->res.reason = fault;
    h2o_process_request(request);
    return true;
}

/* ---- Answering ---- */

static void answer(struct transfer *transfer, bool persists)
{
    struct connection *connection = transfer->connection;
    const struct exchange *exchange = &transfer->exchange;
    /* HTTP/1.0 has no chunks: there a long answer ends with the connection. */
    bool unframed = exchange->old && exchange->step != EXCHANGE_ANSWER;
    transfer->request->http1_is_persistent =
        persists && transfer->persists && !exchange->closes && exchange->refusal == 0 && !unframed;
    if (exchange->closes && !connection->is_cut)
        connection->drain_fd = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
}

/* h2o closes the connection when it has tried to write. */
static void cut(struct transfer *transfer)
{
    connection_cut(transfer->connection);
    h2o_send(transfer->request, NULL, 0, H2O_SEND_STATE_ERROR);
}

/* ---- The connection ---- */

static void accept_client(struct connection *connection, h2o_accept_ctx_t *context)
{
    h2o_http1_accept(context, connection->socket, (struct timeval){0});
}

/* h2o finds the end of the input, and closes in good order. */
static void end(struct connection *connection)
{
    shutdown(connection->fd, SHUT_RD);
}

const struct protocol protocol_http1 = {.accept = accept_client,
                                        .read = read_request,
                                        .answer = answer,
                                        .release = release,
                                        .cut = cut,
                                        .measure = measure,
                                        .refuse = refuse,
                                        .end = end};
