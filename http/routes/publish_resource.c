/* Serves the routes that publish. A payload's bytes are stored as they were sent. */
#include "http/routes/idempotency_key.h"
#include "http/routes/resources.h"
#include "http/server/identity.h"
#include "http/wire/trace_parent.h"

#include "base/public_id.h"
#include "storage/model/command.h"

/* ---- Publishing ---- */

static void note_accepted(struct request *request, const struct backend_result *result,
                          uint32_t count)
{
    request->accepted = count;
    if (result->published.replayed)
        request_header(request, "idempotent-replayed", slice_text("true"));
}

void publish_write_ids(struct json_writer *json, const struct id_spaces *id_spaces,
                       struct id_source source)
{
    char public_id[PUBLIC_ID_SIZE];
    public_id_format(public_id, id_space_public(id_spaces, source), source.id);
    json_member_u64(json, "id", source.id);
    json_member_text(json, "public_id", slice_of(public_id, PUBLIC_ID_LENGTH));
}

static void on_published(struct request *request, const struct backend_result *result)
{
    note_accepted(request, result, 1);
    struct json_writer json = json_writer_of(&request->answer);
    json_write_begin(&json, '{');
    publish_write_ids(&json, result->id_spaces,
                      (struct id_source){result->published.id, result->published.received_ms,
                                         request->content_hash});
    request_data_send(request, &json, 201);
}

static void on_published_bulk(struct request *request, const struct backend_result *result)
{
    note_accepted(request, result, result->published.count);
    struct json_writer json = json_writer_of(&request->answer);
    json_write_begin(&json, '{');
    json_write_name(&json, "result");
    json_write_begin(&json, '[');
    for (uint32_t i = 0; i < result->published.count; i++)
        json_write_number(&json, result->published.id + i);
    json_write_end(&json, ']');
    request_data_send(request, &json, 201);
}

/* The original's answer has nothing but the id. */
static void on_scheduled(struct request *request, const struct backend_result *result)
{
    note_accepted(request, result, 1);
    struct json_writer json = json_writer_of(&request->answer);
    json_write_begin(&json, '{');
    json_member_u64(&json, "id", result->published.id);
    request_data_send(request, &json, 201);
}

/* An invalid traceparent is ignored, not refused. */
struct slice publish_trace(struct request *request)
{
    struct slice value;
    char text[TRACE_PARENT_LENGTH + 1];
    if (!request_find_header(request, "traceparent", &value) || !trace_parent_read(value, text))
        return slice_of(NULL, 0);
    return arena_copy(&request->arena, slice_of(text, TRACE_PARENT_LENGTH));
}

struct slice publish_own_trace(struct request *request, const struct body_line *own,
                               struct slice otherwise)
{
    char text[TRACE_PARENT_LENGTH + 1];
    if (own->traceparent.length == 0 || !trace_parent_read(own->traceparent, text))
        return otherwise;
    return arena_copy(&request->arena, slice_of(text, TRACE_PARENT_LENGTH));
}

static void publish_one(struct request *request, enum body_schedule schedule,
                        enum idempotent_route route, request_finish finish)
{
    const struct backend *backend = request_backend(request);
    struct problem problem = {0};
    struct message message;
    struct backend_publish publish;
    struct body_line own;
    request_body_message(request->body, schedule, request_limits(request), &request->arena,
                         request_scratch(request), &problem, &message, &publish, &own);
    identity_check_topic(request, publish.topic, &problem);
    publish.idempotency = own.idempotency_key.length > 0
                              ? idempotency_key_in_body(request, &own, &problem)
                              : idempotency_key_read(request, route, &problem);
    publish.traceparent = publish_own_trace(request, &own, publish_trace(request));
    if (request_failed(request, &problem))
        return;
    request->content_hash = id_source_of(&message).content;
    backend->publish(backend->context, request_wait(request, finish), &publish);
}

void message_publish(struct request *request)
{
    publish_one(request, BODY_NOW_OR_LATER, IDEMPOTENT_MESSAGE, on_published);
}

void message_schedule(struct request *request)
{
    publish_one(request, BODY_LATER, IDEMPOTENT_SCHEDULE, on_scheduled);
}

/* A bulk request whose topic is unknown has the original's status. */
static void on_bulk_failed(struct request *request, const struct backend_result *result)
{
    struct problem problem = {0};
    request_problem(request, result, &problem);
    if (result->code == ERR_NOT_FOUND)
        problem.status = 406;
    request_fail(request, &problem);
}

void message_publish_bulk(struct request *request)
{
    const struct backend *backend = request_backend(request);
    struct problem problem = {0};
    struct backend_publish publish;
    request_body_bulk(request->body, request_limits(request), &request->arena,
                      request_scratch(request), &problem, &publish);
    identity_check_topic(request, publish.topic, &problem);
    publish.idempotency = idempotency_key_read(request, IDEMPOTENT_BULK, &problem);
    publish.traceparent = publish_trace(request);
    if (request_failed(request, &problem))
        return;
    uint64_t ticket = request_wait(request, on_published_bulk);
    request->fail = on_bulk_failed;
    backend->publish(backend->context, ticket, &publish);
}
