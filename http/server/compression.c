#include "http/server/compression.h"

#include "http/server/server_internal.h"
#include "http/wire/gzip.h"
#include "http/wire/header_list.h"

#include "base/bounds.h"

#include <stdlib.h>

enum {
    LEAST_BYTES = 1024, /* A smaller answer fits into about one packet with its header. */
    /* Compressing so much takes a tenth of a millisecond. */
    ON_LOOP_BYTES = 32 * 1024,
};

/* ---- Which ---- */

static bool has_header(const struct request *request, const char *name)
{
    for (uint32_t i = 0; i < request->header_count; i++)
        if (strcmp(request->headers[i].name, name) == 0)
            return true;
    return false;
}

/* static_file.c compresses files itself, and sets their Vary. */
static bool can_be_compressed(const struct request *request, const char *type)
{
    return request->answer.length >= LEAST_BYTES && type != NULL &&
           (request->head || slice_is(request->method, "GET") || route_is_far(request->route)) &&
           !has_header(request, "vary") && strncmp(type, "font/", 5) != 0 &&
           request->header_count + 2 <= REQUEST_HEADERS_MAX;
}

static bool is_accepted(const struct request *request)
{
    struct slice accepted;
    return request_find_header(request, "accept-encoding", &accepted) &&
           header_accepts_gzip(accepted);
}

/* ---- On a thread ---- */

struct compression {
    uv_work_t work; /* It comes first, because its callbacks cast it. */
    struct http_server *server;
    uint64_t ticket;
    compression_done send;
    int status;
    const char *type;
    struct encoder plain;
    struct encoder packed;
    bool done;
};

static void pack(uv_work_t *work)
{
    struct compression *compression = (struct compression *)work;
    struct gzip *gzip = gzip_new();
    compression->done = gzip != NULL && gzip_compress(gzip, encoder_slice(&compression->plain),
                                                      &compression->packed);
    gzip_free(gzip);
}

static void on_packed(uv_work_t *work, int status)
{
    struct compression *compression = (struct compression *)work;
    struct http_server *server = compression->server;
    struct request *request = ticket_holder(&server->tickets, compression->ticket);
    (void)status; /* It is never cancelled. */
    server->compressing_bytes -= compression->plain.length;
    if (request != NULL) {
        struct encoder *answer = compression->done ? &compression->packed : &compression->plain;
        request_end_wait(request);
        encoder_close(&request->answer);
        request->answer = *answer;
        *answer = (struct encoder){0};
        if (compression->done)
            request_header(request, "content-encoding", slice_text("gzip"));
        compression->send(request, compression->status, compression->type);
    }
    encoder_close(&compression->plain);
    encoder_close(&compression->packed);
    free(compression);
    server->jobs--;
}

static void pack_later(struct request *request, int status, const char *type, compression_done send)
{
    struct http_server *server = request->server;
    struct compression *compression = memory_new_zeroed(1, sizeof *compression);
    compression->server = server;
    compression->send = send;
    compression->status = status;
    compression->type = type;
    compression->plain = request->answer;
    server->compressing_bytes += compression->plain.length;
    request->answer = (struct encoder){0};
    request->ticket = ticket_issue(&server->tickets, request);
    compression->ticket = request->ticket;
    server->jobs++;
    uv_queue_work(server->loop, &compression->work, pack, on_packed);
}

/* ---- On the loop ---- */

static void pack_now(struct request *request)
{
    struct http_server *server = request->server;
    struct encoder packed = {0};
    if (server->gzip == NULL)
        server->gzip = gzip_new();
    if (server->gzip != NULL &&
        gzip_compress(server->gzip, encoder_slice(&request->answer), &packed)) {
        struct encoder plain = request->answer;
        request->answer = packed;
        packed = plain;
        request_header(request, "content-encoding", slice_text("gzip"));
    }
    encoder_close(&packed);
}

bool compression_begin(struct request *request, int status, const char *type, compression_done send)
{
    if (!can_be_compressed(request, type))
        return false;
    request_header(request, "vary", slice_text("accept-encoding"));
    if (!is_accepted(request))
        return false;
    if (request->answer.length <= ON_LOOP_BYTES) {
        pack_now(request);
        return false;
    }
    if (request->server->compressing_bytes >= BOUND_PACKING_BYTES)
        return false;
    pack_later(request, status, type, send);
    return true;
}
