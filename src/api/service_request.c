/* The request that a target would get for a message now: built by the code that
 * sends it, on a thread of the read pool, and never sent. */
#include "service_internal.h"

#include "base/endpoint.h"
#include "base/json_write.h"
#include "base/public_id.h"
#include "http/publisher_secrets.h"
#include "src/targets/outgoing.h"
#include "src/targets/pubsub_message.h"

#include <stdio.h>
#include <strings.h>

/* ---- What libcurl adds ---- */

/* The authority without the port that its scheme implies. */
static struct slice host_of(struct slice url)
{
    char port[8];
    int length = snprintf(port, sizeof port, ":%u", endpoint_take_scheme(&url));
    struct slice host = slice_of(url.data, endpoint_authority_length(url));
    size_t rest = host.length - (size_t)length;
    if (host.length > (size_t)length &&
        slice_is(slice_of(host.data + rest, (size_t)length), port))
        host.length = rest;
    return host;
}

/* ---- Headers ---- */

/* Credentials are shown to nobody: of them only the scheme is told. */
static void write_value(struct json_writer *json, const char *name,
                        const char *value)
{
    const char *space = strchr(value, ' ');
    struct encoder masked = {0};
    if (strcasecmp(name, "authorization") != 0) {
        json_write_text(json, slice_text(value));
        return;
    }
    if (space != NULL)
        encoder_bytes(&masked, slice_of(value, (size_t)(space + 1 - value)));
    encoder_bytes(&masked, slice_text("***"));
    json_write_text(json, encoder_slice(&masked));
    encoder_close(&masked);
}

/* Lines are "name: value", or "name;" for an empty value. Returns whether it is
 * this header. The values of the publisher's `own` headers are masked. */
static bool write_line(struct json_writer *json, const char *line,
                       struct slice own, const char *looked_for)
{
    char name[BOUND_HEADER_NAME + 1];
    size_t length = strcspn(line, ":;");
    if (length >= sizeof name)
        return false;
    memcpy(name, line, length);
    name[length] = '\0';
    json_write_name(json, name);
    if (strcasecmp(name, "authorization") != 0 &&
        publisher_header_find(own, slice_text(name), NULL))
        json_write_text(json, slice_text(SECRET_MASK));
    else
        write_value(json, name, line[length] == ':' ? line + length + 2 : "");
    return strcasecmp(name, looked_for) == 0;
}

static void write_headers(struct json_writer *json,
                          const struct outgoing *outgoing,
                          const struct publisher_options *options)
{
    const char *line = (const char *)outgoing->headers.data;
    bool accepts = false;
    json_write_begin(json, '{');
    json_member_text(json, "host", host_of(options->target));
    for (uint32_t i = 0; i < outgoing->header_count; i++) {
        accepts |= write_line(json, line, options->headers, "accept");
        line += strlen(line) + 1;
    }
    if (!accepts)
        json_member_string(json, "accept", "*/*");
    if (options->oauth_token_url.length > 0)
        json_member_string(json, "authorization", "Bearer ***");
    json_write_name(json, "content-length");
    struct encoder length = {0};
    encoder_decimal(&length, outgoing->body.length);
    json_write_text(json, encoder_slice(&length));
    encoder_close(&length);
    json_write_end(json, '}');
}

/* ---- The request ---- */

/* Its members, all but those around them. */
static void write_request(struct json_writer *json,
                          const struct outgoing *outgoing,
                          const struct publisher_options *options)
{
    json_write_begin(json, '{');
    json_member_string(json, "method", "POST");
    json_member_text(json, "url", options->target);
    json_write_name(json, "headers");
    write_headers(json, outgoing, options);
    json_member_text(json, "body", outgoing->body);
    json_member_null(json, "body_base64"); /* JSON is always text. */
    json_write_end(json, '}');
}

/* Beside other waiting messages it would share its request with them. */
static void write_pubsub(struct json_writer *json, const char *endpoint,
                         const struct delivery_send *send, struct slice data,
                         const char *public_id)
{
    struct encoder url = {0};
    struct encoder body = {0};
    pubsub_url_write(&url, endpoint, send->options->target);
    encoder_bytes(&body, slice_text("{\"messages\":["));
    pubsub_message_write(&body, send, data, public_id);
    encoder_bytes(&body, slice_text("]}"));
    json_write_begin(json, '{');
    json_member_string(json, "method", "POST");
    json_member_string(json, "url", (const char *)url.data);
    json_write_name(json, "headers");
    json_write_begin(json, '{');
    json_member_string(json, "content-type", "application/json");
    json_member_string(json, "authorization", "***");
    json_write_end(json, '}');
    json_member_text(json, "body", encoder_slice(&body));
    json_member_null(json, "body_base64");
    json_write_end(json, '}');
    encoder_close(&url);
    encoder_close(&body);
}

static int make_request(struct service_read *read, const struct explain *facts,
                        struct error *error)
{
    const struct publisher *publisher = &facts->publisher.publisher;
    struct shared_message *shared =
        shared_message_new(facts->position, &facts->message);
    if (shared == NULL)
        return error_set(error, ERR_NO_MEMORY, "message of %zu bytes",
                         facts->message.payload.length);
    const struct delivery_send send = {
        .publisher_id = publisher->id,
        .options = &publisher->options,
        .topic = facts->topic,
        .shared = shared,
        .attempt = facts->delivery.attempts + 1,
        .replay_id = facts->delivery.state == DELIVERY_RETRYING
                         ? facts->delivery.replay_id
                         : 0,
        .doubt = facts->delivery.maybe_duplicate,
    };
    char public_id[PUBLIC_ID_SIZE];
    struct outgoing outgoing = {0};
    struct encoder out = {0};
    const struct outgoing_context context = {
        .public_id = public_id, .now_ms = read->now_ms, .signer = signer_new()};
    public_id_format(public_id, read->id_space, facts->message.id);
    outgoing_make(&outgoing, &send, &context);
    struct json_writer json = json_writer_of(&out);
    if (publisher->options.type == PUBLISHER_PUBSUB)
        write_pubsub(&json, read->service->parts.pubsub.endpoint, &send,
                     outgoing.body, public_id);
    else
        write_request(&json, &outgoing, &publisher->options);
    read->result.outgoing = arena_copy(&read->job.arena, encoder_slice(&out));
    encoder_close(&out);
    outgoing_close(&outgoing);
    signer_free(context.signer);
    shared_message_unref(shared);
    return 0;
}

static int run_request(struct service_read *read, struct view *view,
                       struct error *error)
{
    struct explain facts;
    int rc = query_explain(view, read->id, read->publisher_id, read->now_ms,
                           &read->job.arena, &facts, error);
    return rc == 0 ? make_request(read, &facts, error) : rc;
}

void service_message_request(void *context, uint64_t ticket,
                             enum backend_consistency consistency, uint64_t id,
                             uint32_t publisher_id)
{
    struct service *service = context;
    struct service_read *read = service_read_new(service, ticket, run_request);
    read->id = id;
    read->publisher_id = publisher_id;
    read->id_space =
        id_space_of(&catalog_identity(service->parts.catalog)->id_spaces, id);
    service_read_submit(read, consistency);
}
