/* Serves requests that another node has forwarded (forward.h). */
#include "http/server/forward.h"

#include "http/server/identity.h"
#include "http/server/server_internal.h"

#include <stdlib.h>

struct forwarded {
    struct request request;
    http_served done;
    void *context;
    uint64_t id;
    uint8_t bytes[]; /* They hold the encoded request. */
};

static void decode_headers(struct decoder *in, struct request *request)
{
    uint8_t count = decoder_u8(in);
    struct head_field *fields = arena_take(&request->arena, (count + 1u) * sizeof *fields);
    for (uint8_t i = 0; i < count; i++) {
        struct slice name = decoder_string(in);
        struct slice value = decoder_string(in);
        fields[i] = (struct head_field){name, value.data != NULL ? value : slice_text("")};
    }
    request->fields = fields;
    request->field_count = count;
}

static bool decode_request(struct forwarded *forwarded, size_t size)
{
    struct request *request = &forwarded->request;
    struct decoder in = decoder_of(slice_of(forwarded->bytes, size));
    bool known = decoder_u8(&in) == FORWARD_VERSION && identity_decode(&in, &request->caller);
    in.failed |= !known;
    struct slice method = decoder_string(&in);
    struct slice target = decoder_string(&in);
    request->id = decoder_string(&in);
    decode_headers(&in, request);
    request->body = decoder_string(&in);
    request_begin(request, method, target);
    return decoder_done(&in) && request->id.length <= REQUEST_ID_MAX;
}

static void encode_answer(struct encoder *out, int status, const char *type,
                          const struct request *request)
{
    encoder_u8(out, FORWARD_VERSION);
    encoder_u16(out, (uint16_t)status);
    encoder_string(out, slice_text(type));
    encoder_u8(out, (uint8_t)request->header_count);
    for (uint32_t i = 0; i < request->header_count; i++) {
        encoder_string(out, slice_text(request->headers[i].name));
        encoder_string(out, request->headers[i].value);
    }
    encoder_string(out, encoder_slice(&request->answer));
}

static void send_answer(struct request *request, int status, const char *type)
{
    struct forwarded *forwarded = container_of(request, struct forwarded, request);
    struct encoder out = {0};
    request_answered(request, status, false);
    encode_answer(&out, status, type, request);
    LIST_REMOVE(request, link);
    request->server->forwarded_count--;
    request_close(request);
    forwarded->done(forwarded->context, forwarded->id, encoder_slice(&out));
    free(forwarded);
    encoder_close(&out);
}

static const struct request_source other_node = {.send = send_answer};

/* Refuses a request without reading it. */
static void refuse(http_served done, void *context, uint64_t id)
{
    static const char words[] = "{\"type\":\"about:blank\",\"title\":\"Service Unavailable\","
                                "\"status\":503,\"detail\":\"The leader has no memory left.\","
                                "\"code\":\"unavailable\"}";
    struct request request = {.answer = {.data = (uint8_t *)words, .length = sizeof words - 1}};
    struct encoder out = {0};
    encode_answer(&out, 503, PROBLEM_TYPE, &request);
    done(context, id, encoder_slice(&out));
    encoder_close(&out);
}

void http_server_serve(struct http_server *server, struct slice bytes, http_served done,
                       void *context, uint64_t id)
{
    bool room = server->state == SERVER_OPEN && server->forwarded_count < FORWARDED_MAX;
    struct forwarded *forwarded = malloc(sizeof *forwarded + bytes.length);
    if (forwarded == NULL) {
        refuse(done, context, id);
        return;
    }
    *forwarded = (struct forwarded){.done = done, .context = context, .id = id};
    LIST_INSERT_HEAD(&server->forwarded, &forwarded->request, link);
    server->forwarded_count++;
    if (bytes.length > 0)
        memcpy(forwarded->bytes, bytes.data, bytes.length);
    struct request *request = &forwarded->request;
    request->server = server;
    request->source = &other_node;
    request->forwarded = true;
    struct problem problem = {0};
    if (!decode_request(forwarded, bytes.length))
        problem_from_code(&problem, ERR_INVALID, NULL, "A node forwarded a malformed request.");
    else if (!room)
        problem_from_code(&problem, ERR_UNAVAILABLE, NULL,
                          "The leader has too many forwarded requests in progress.");
    if (problem.status == 0)
        park_begin(request);
    else
        request_fail(request, &problem);
}
