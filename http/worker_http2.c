/* HTTP/2 with h2o, over TLS only.
 *
 * Each frame passes read_frame() on its way to h2o, which lacks these rules:
 *
 * - A client that resets its streams, or has the server reset them, could begin any number
 *   of requests at once (CVE-2023-44487, CVE-2025-8671). A request counts until the loop
 *   has answered it, and a connection with too many is closed.
 * - A header block may name one field of the HPACK table some hundred thousand times.
 * - A body that is too large gets 413. h2o would tell the client to send it again.
 * - A client that waits for "100 Continue" gets it.
 * - Frames of unknown types are skipped. h2o would print a line for each.
 *
 * h2o's own graceful shutdown is not used: it drops the bodies that are arriving. */
#include "http/worker.h"

#include "base/bounds.h"

#include <h2o.h>
#include <h2o/http2.h>
#include <h2o/http2_internal.h>

enum {
    /* Each cookie may be a field of its own. */
    RAW_FIELDS_MAX = 10 * HEAD_FIELDS_MAX,
};

static h2o_http2_conn_t *conn_of(const struct connection *connection)
{
    return connection->socket->data;
}

static struct slice text_of(h2o_iovec_t text)
{
    return slice_of(text.base, text.len);
}

/* Returns the next stream from *bucket on whose body is arriving, or NULL. */
static h2o_http2_stream_t *next_upload(const h2o_http2_conn_t *conn, khiter_t *bucket)
{
    while (*bucket < kh_end(conn->streams)) {
        khiter_t at = (*bucket)++;
        if (!kh_exist(conn->streams, at))
            continue;
        h2o_http2_stream_t *stream = kh_val(conn->streams, at);
        if (stream->state == H2O_HTTP2_STREAM_STATE_RECV_BODY)
            return stream;
    }
    return NULL;
}

/* ---- Frames ---- */

/* The answer waits for the end of the body, which is dropped as it comes: many clients lose an
 * answer that comes while they send. */
static void drop_body(struct connection *connection, h2o_http2_stream_t *stream, int status,
                      const char *fault)
{
    if (stream->req.res.status == 0) {
        stream->req.res.status = status;
        stream->req.res.reason = fault;
    }
    stream->_expected_content_length = SIZE_MAX;
    connection->http2.dropped += stream->_req_body->size;
    h2o_buffer_consume(&stream->_req_body, stream->_req_body->size);
}

static void send_continue(h2o_http2_conn_t *conn, uint32_t stream_id)
{
    /* ":status: 100", in a form that leaves the HPACK table as it is. */
    static const uint8_t block[] = {0x08, 0x03, '1', '0', '0'};
    size_t size = H2O_HTTP2_FRAME_HEADER_SIZE + sizeof block;
    uint8_t *to = (uint8_t *)h2o_buffer_reserve(&conn->_write.buf, size).base;
    to = h2o_http2_encode_frame_header(to, sizeof block, H2O_HTTP2_FRAME_TYPE_HEADERS,
                                       H2O_HTTP2_FRAME_FLAG_END_HEADERS, (int32_t)stream_id);
    memcpy(to, block, sizeof block);
    conn->_write.buf->size += size;
    h2o_http2_conn_request_write(conn);
}

static bool ends_header(const h2o_http2_frame_t *frame)
{
    return (frame->type == H2O_HTTP2_FRAME_TYPE_HEADERS ||
            frame->type == H2O_HTTP2_FRAME_TYPE_CONTINUATION) &&
           (frame->flags & H2O_HTTP2_FRAME_FLAG_END_HEADERS) != 0;
}

/* Returns 0, or the error that ends the connection. */
static int check_stream(struct connection *connection, const h2o_http2_frame_t *frame,
                        const char **ret_fault)
{
    size_t body_max = connection->worker->common->options.body_bytes_max;
    h2o_http2_stream_t *stream = h2o_http2_conn_get_stream(conn_of(connection), frame->stream_id);
    if (stream == NULL)
        return 0;
    if (stream->req.headers.size > RAW_FIELDS_MAX) {
        *ret_fault = "too many header fields";
        return H2O_HTTP2_ERROR_ENHANCE_YOUR_CALM;
    }
    if (stream->state != H2O_HTTP2_STREAM_STATE_RECV_BODY)
        return 0;
    if (ends_header(frame) && h2o_find_header(&stream->req.headers, H2O_TOKEN_EXPECT, -1) >= 0)
        send_continue(conn_of(connection), frame->stream_id);
    size_t expected = stream->_expected_content_length;
    if (stream->req.res.status != 0 || stream->_req_body->size > body_max ||
        (expected != SIZE_MAX && expected > body_max))
        drop_body(connection, stream, 413, FAULT_BODY);
    return 0;
}

/* Returns how many bytes were used, or one of h2o's errors. */
static ssize_t read_frame(h2o_http2_conn_t *conn, const uint8_t *bytes, size_t length,
                          const char **ret_fault)
{
    struct connection *connection = conn->sock->on_close.data;
    h2o_http2_frame_t frame = {0};
    if (connection->http2.greeted) {
        ssize_t size =
            h2o_http2_decode_frame(&frame, bytes, length, &H2O_HTTP2_SETTINGS_HOST, ret_fault);
        if (size < 0 ||
            (frame.type > H2O_HTTP2_FRAME_TYPE_CONTINUATION && conn->_headers_unparsed == NULL))
            return size;
    }
    /* h2o changes the function when it expects something else next. */
    conn->_read_expect = connection->http2.read_frame;
    ssize_t used = conn->_read_expect(conn, bytes, length, ret_fault);
    connection->http2.read_frame = conn->_read_expect;
    conn->_read_expect = read_frame;
    if (used < 0)
        return used;
    connection->http2.greeted = true;
    if (connection->unanswered > BOUND_HTTP2_UNANSWERED) {
        *ret_fault = "too many requests were reset before their answers";
        return H2O_HTTP2_ERROR_ENHANCE_YOUR_CALM;
    }
    if (frame.stream_id == 0 || frame.type == H2O_HTTP2_FRAME_TYPE_RST_STREAM)
        return used;
    int error = check_stream(connection, &frame, ret_fault);
    return error != 0 ? error : used;
}

/* ---- Requests ---- */

/* Returns how many fields are left when the cookies are one, and the bytes of all. */
static size_t count_fields(const h2o_headers_t *headers, size_t *ret_bytes)
{
    size_t others = 0;
    *ret_bytes = 0;
    for (size_t i = 0; i < headers->size; i++) {
        const h2o_header_t *header = &headers->entries[i];
        *ret_bytes += header->name->len + header->value.len + 2;
        others += header->name != &H2O_TOKEN_COOKIE->buf;
    }
    return others + (others < headers->size);
}

static struct slice append(uint8_t **to, struct slice text)
{
    struct slice copy = slice_of(*to, text.length);
    if (text.length > 0)
        memcpy(*to, text.data, text.length);
    *to += text.length;
    return copy;
}

/* All is copied, the body too, since a reset frees the stream at any time. */
static struct transfer *read_request(struct connection *connection, h2o_req_t *request)
{
    size_t bytes;
    size_t count = request->headers.size;
    bool many = count_fields(&request->headers, &bytes) > HEAD_FIELDS_MAX || count > RAW_FIELDS_MAX;
    if (many || bytes > HEAD_BYTES_MAX) {
        request->res.status = 400;
        request->res.reason = many ? HEAD_TOO_MANY_FIELDS : FAULT_HEAD;
        count = bytes = 0;
    }
    struct slice body = request->res.status != 0 ? slice_of(NULL, 0) : text_of(request->entity);
    size_t fields_bytes = (count + 1) * sizeof(struct head_field);
    struct transfer *transfer =
        transfer_new(fields_bytes + bytes + request->input.authority.len +
                     request->input.method.len + request->input.path.len + body.length);
    struct exchange *exchange = &transfer->exchange;
    struct head_field *fields = (struct head_field *)(transfer + 1);
    uint8_t *to = (uint8_t *)fields + fields_bytes;
    exchange->fields = fields;
    for (size_t i = 0; i < count; i++) {
        const h2o_header_t *header = &request->headers.entries[i];
        fields[i].name = append(&to, text_of(*header->name));
        fields[i].value = append(&to, text_of(header->value));
    }
    exchange->field_count = (uint32_t)count;
    /* h2o puts in its own name where the client gives none. */
    if (request->input.authority.base != request->hostconf->authority.hostport.base)
        fields[exchange->field_count++] =
            (struct head_field){slice_text("host"), append(&to, text_of(request->input.authority))};
    exchange->method = append(&to, text_of(request->input.method));
    exchange->target = append(&to, text_of(request->input.path));
    exchange->body = append(&to, body);
    h2o_http2_stream_t *stream = container_of(request, h2o_http2_stream_t, req);
    if (stream->_req_body != NULL)
        h2o_buffer_consume(&stream->_req_body, stream->_req_body->size);
    connection->http2.dropped = 0;
    return transfer;
}

static size_t capacity_of(const h2o_buffer_t *buffer)
{
    return buffer == NULL || buffer->bytes == NULL ? 0 : buffer->capacity;
}

static struct input measure(struct connection *connection)
{
    const h2o_http2_conn_t *conn = conn_of(connection);
    const h2o_buffer_t *frames = connection->socket->input;
    struct input input = {.arriving = frames->size > 0 || conn->_headers_unparsed != NULL,
                          .reads = true,
                          .bytes = connection->http2.dropped,
                          .capacity = capacity_of(frames) + capacity_of(conn->_headers_unparsed)};
    khiter_t bucket = 0;
    for (h2o_http2_stream_t *stream; (stream = next_upload(conn, &bucket)) != NULL;) {
        size_t head_bytes;
        count_fields(&stream->req.headers, &head_bytes);
        input.arriving = true;
        input.bytes += stream->_req_body->size;
        input.capacity += head_bytes + capacity_of(stream->_req_body);
    }
    /* h2o keeps all that comes while it waits to write its last frames. */
    if (conn->state == H2O_HTTP2_CONN_STATE_IS_CLOSING)
        connection->closing = true;
    return input;
}

/* A client that is too slow sends nothing that would spoil an answer now. */
static bool refuse(struct connection *connection, int status, const char *fault)
{
    h2o_http2_conn_t *conn = conn_of(connection);
    khiter_t bucket = 0;
    bool found = false;
    for (h2o_http2_stream_t *stream; (stream = next_upload(conn, &bucket)) != NULL;) {
        bool dropped = stream->req.res.status != 0;
        found |= !dropped || status == 408;
        drop_body(connection, stream, status, fault);
        if (status != 408)
            continue;
        h2o_http2_stream_set_state(conn, stream, H2O_HTTP2_STREAM_STATE_REQ_PENDING);
        h2o_http2_stream_set_state(conn, stream, H2O_HTTP2_STREAM_STATE_SEND_HEADERS);
        h2o_process_request(&stream->req);
    }
    return found && conn->_headers_unparsed == NULL;
}

/* ---- Answers, and the end ---- */

static void send_goaway(h2o_http2_conn_t *conn, uint32_t last_stream_id)
{
    h2o_http2_encode_goaway_frame(&conn->_write.buf, last_stream_id, H2O_HTTP2_ERROR_NONE,
                                  (h2o_iovec_t){0});
    h2o_http2_conn_request_write(conn);
}

/* RFC 9113, section 6.8: the first GOAWAY refuses no stream that is on its way. */
static void answer(struct transfer *transfer, bool persists)
{
    struct connection *connection = transfer->connection;
    /* A refusal spoils only its own stream. */
    bool closes = transfer->exchange.closes && transfer->exchange.refusal == 0;
    if ((persists && !closes) || connection->leaving)
        return;
    connection->leaving = true;
    send_goaway(conn_of(connection), INT32_MAX);
}

static void cut(struct transfer *transfer)
{
    h2o_http2_conn_t *conn = conn_of(transfer->connection);
    h2o_http2_stream_t *stream = container_of(transfer->request, h2o_http2_stream_t, req);
    h2o_http2__encode_rst_stream_frame(&conn->_write.buf, stream->stream_id,
                                       -H2O_HTTP2_ERROR_INTERNAL);
    h2o_http2_conn_request_write(conn);
    h2o_http2_stream_reset(conn, stream);
}

/* The client may repeat later streams elsewhere. h2o closes when this is written. */
static void end(struct connection *connection)
{
    h2o_http2_conn_t *conn = conn_of(connection);
    if (conn->state != H2O_HTTP2_CONN_STATE_OPEN)
        return;
    send_goaway(conn, conn->pull_stream_ids.max_open);
    conn->state = H2O_HTTP2_CONN_STATE_HALF_CLOSED;
    connection->closing = true;
}

/* What came with the handshake is held back until read_frame() is in place. */
static void accept_client(struct connection *connection, h2o_accept_ctx_t *context)
{
    h2o_socket_t *socket = connection->socket;
    h2o_buffer_t *early = socket->input;
    h2o_buffer_init(&socket->input, &h2o_socket_buffer_prototype);
    h2o_http2_accept(context, socket, (struct timeval){0});
    socket->input = early;
    connection->http2.read_frame = conn_of(connection)->_read_expect;
    conn_of(connection)->_read_expect = read_frame;
    socket->_cb.read(socket, NULL);
}

const struct protocol protocol_http2 = {.accept = accept_client,
                                        .read = read_request,
                                        .answer = answer,
                                        .cut = cut,
                                        .measure = measure,
                                        .refuse = refuse,
                                        .end = end};
