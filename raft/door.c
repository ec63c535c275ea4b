#include "raft/door.h"

#include "base/memory.h"
#include "raft/disk.h"
#include "raft/frame.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

enum {
    VERSION = 1,
    FLAG_EMPTY = 1,
    FLAG_LEAVES = 2,
    DIAL_MS = 2000,
    /* The kind of call that a request is; answers have their verdict there. */
    KIND_REQUEST = 1,
    ANSWER_BYTES_MAX = 4096,
};

/* ---- Request ---- */

void door_request_encode(struct encoder *out,
                         const struct door_request *request)
{
    encoder_u8(out, VERSION);
    encoder_u8(out, (uint8_t)request->wish);
    encoder_u8(out, (uint8_t)((request->empty ? FLAG_EMPTY : 0) |
                              (request->leaves ? FLAG_LEAVES : 0)));
    encoder_u64(out, request->raft_id);
    encoder_u64(out, request->last_index);
    encoder_string(out, slice_text(request->address));
}

/* Newer versions may add fields at the end. */
bool door_request_decode(struct slice bytes, struct door_request *ret)
{
    struct decoder from = decoder_of(bytes);
    struct endpoint endpoint;
    uint8_t version = decoder_u8(&from);
    *ret = (struct door_request){.wish = decoder_u8(&from)};
    uint8_t flags = decoder_u8(&from);
    ret->empty = (flags & FLAG_EMPTY) != 0;
    ret->leaves = (flags & FLAG_LEAVES) != 0;
    ret->raft_id = decoder_u64(&from);
    ret->last_index = decoder_u64(&from);
    struct slice address = decoder_string(&from);
    if (from.failed || version < VERSION || address.length >= DOOR_ADDRESS ||
        handshake_node(ret->raft_id) == 0 || ret->wish < DOOR_WANTS_STATE ||
        ret->wish > DOOR_PROBES)
        return false;
    memcpy(ret->address, address.data, address.length);
    return endpoint_parse(ret->address, &endpoint, NULL) == 0;
}

/* ---- Frames on a wire ---- */

static int send_frame(struct wire *wire, enum frame_type type, uint32_t kind,
                      struct slice body, struct error *error)
{
    const struct frame frame = {
        .type = type, .call = {.kind = kind}, .payload = body};
    struct frame_size size;
    int rc = frame_measure(&frame, &size);
    if (rc != 0)
        return error_set(error, rc, "the message is too large");
    uint8_t *bytes = memory_new(size.head + size.payload);
    frame_encode(&frame, &size, bytes);
    if (body.length > 0)
        memcpy(bytes + size.head, body.data, body.length);
    rc = wire_write(wire, slice_of(bytes, size.head + size.payload), error);
    free(bytes);
    return rc;
}

int door_reply(struct wire *wire, enum door_verdict verdict, const char *text,
               struct error *error)
{
    return send_frame(wire, FRAME_ANSWER, verdict, slice_text(text), error);
}

static int take_answer(const struct frame_header *header, struct buffer *body,
                       struct door_answer *ret, struct error *error)
{
    struct frame frame;
    int rc = frame_decode(header, body, 1, NULL, &frame, error);
    if (rc != 0)
        return rc;
    ret->verdict = frame.call.kind;
    snprintf(ret->text, sizeof ret->text, "%.*s", (int)frame.payload.length,
             (const char *)frame.payload.data);
    return 0;
}

static int read_answer(struct wire *wire, struct door_answer *ret,
                       struct error *error)
{
    uint8_t head[FRAME_HEADER];
    struct frame_header header;
    int rc = wire_read(wire, head, sizeof head, error);
    if (rc == 0)
        rc = frame_header_decode(head, &header, error);
    if (rc == 0 && (header.type != FRAME_ANSWER ||
                    frame_body_bytes(&header) > ANSWER_BYTES_MAX))
        rc = error_set(error, ERR_CORRUPT, "its answer makes no sense");
    if (rc != 0)
        return rc;
    struct buffer *body = buffer_new(frame_body_bytes(&header));
    if (body == NULL)
        return error_set(error, ERR_NO_MEMORY, "read its answer");
    rc = wire_read(wire, body->data, body->capacity, error);
    body->length = body->capacity;
    if (rc == 0)
        rc = take_answer(&header, body, ret, error);
    buffer_unref(body);
    return rc;
}

/* ---- Visiting ---- */

static int begin_handshake(const struct door_visitor *visitor,
                           const struct door_request *request,
                           const struct wire *wire, struct handshake *ret,
                           struct error *error)
{
    struct handshake_options options = {
        .role = HANDSHAKE_DIALER,
        .secret = slice_of(visitor->key.bytes, visitor->key.length),
        .is_safe = visitor->tls == SECURE_REQUIRE || wire_is_loopback(wire),
        .raft_id = request->raft_id,
        .purpose = (enum frame_lane)HANDSHAKE_DOOR,
        .instance = disk_random() | 1,
        .level = visitor->level,
    };
    memcpy(options.cluster_id, visitor->cluster_id, sizeof options.cluster_id);
    if (getrandom(options.nonce, sizeof options.nonce, 0) !=
        (ssize_t)sizeof options.nonce)
        return error_set(error, ERR_IO, "no random bytes");
    return handshake_init(ret, &options, error);
}

static int shake(struct wire *wire, struct handshake *handshake,
                 struct error *error)
{
    int rc = wire_write(wire, handshake_output(handshake), error);
    while (rc == 0 && !handshake_done(handshake)) {
        uint8_t bytes[HANDSHAKE_HELLO];
        size_t wanted = handshake->state == HANDSHAKE_AWAITS_HELLO
                            ? HANDSHAKE_HELLO
                            : HANDSHAKE_PROOF;
        size_t length = 0;
        size_t used = 0;
        wanted -= handshake->input_length;
        rc = wire_read_some(wire, bytes, wanted, &length, error);
        if (rc == 0 && length == 0)
            return handshake_interrupted(handshake, error);
        if (rc == 0)
            rc = handshake_receive(handshake, slice_of(bytes, length), &used,
                                   error);
        struct slice output = handshake_output(handshake);
        if (rc == 0 && output.length > 0)
            rc = wire_write(wire, output, error);
    }
    return rc;
}

static int ask(const struct door_visitor *visitor,
               const struct door_request *request, struct wire *wire,
               struct door_answer *ret_answer, struct error *error)
{
    struct handshake handshake;
    struct encoder body = {0};
    int rc = begin_handshake(visitor, request, wire, &handshake, error);
    if (rc == 0)
        rc = shake(wire, &handshake, error);
    if (rc != 0)
        return rc;
    door_request_encode(&body, request);
    rc = send_frame(wire, FRAME_REQUEST, KIND_REQUEST, encoder_slice(&body),
                    error);
    encoder_close(&body);
    return rc == 0 ? read_answer(wire, ret_answer, error) : rc;
}

static int dial(const struct door_visitor *visitor, bool with_tls,
                struct wire *ret, struct error *error)
{
    struct endpoint endpoint;
    int rc = wire_dial(visitor->address, DIAL_MS, ret, error);
    if (rc != 0 || !with_tls)
        return rc;
    (void)endpoint_parse(visitor->address, &endpoint, NULL); /* Just dialed. */
    wire_secure(ret, visitor->credentials, endpoint.host);
    return 0;
}

int door_visit(const struct door_visitor *visitor,
               const struct door_request *request, struct wire *ret_wire,
               struct door_answer *ret_answer, struct error *error)
{
    struct wire wire = {0};
    int rc = dial(visitor, visitor->tls >= SECURE_PREFER, &wire, error);
    if (rc == 0)
        rc = ask(visitor, request, &wire, ret_answer, error);
    if (rc != 0 && visitor->tls == SECURE_PREFER && wire.file != 0) {
        wire_close(&wire);
        rc = dial(visitor, false, &wire, error);
        if (rc == 0)
            rc = ask(visitor, request, &wire, ret_answer, error);
    }
    if (rc == 0 && ret_answer->verdict == DOOR_STATE)
        *ret_wire = wire;
    else
        wire_close(&wire);
    return rc == 0 ? 0 : error_wrap(error, rc, "%.100s", visitor->address);
}
