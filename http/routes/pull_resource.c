/* Serves the polls of receivers that fetch their requests. */
#include "http/routes/resources.h"
#include "http/server/identity.h"

/* While the poll waited, its client may have left, or its token may have been revoked. */
static bool may_fetch(struct request *request)
{
    const struct backend *backend = request_backend(request);
    if (request->source->has_left != NULL && request->source->has_left(request))
        return false;
    return request->forwarded ? backend->recognize == NULL ||
                                    backend->recognize(backend->context, &request->caller)
                              : identity_is_still_valid(request);
}

static void on_polled(struct request *request, const struct backend_result *result)
{
    const struct backend *backend = request_backend(request);
    const struct pull_poll *poll = request->held;
    struct json_writer json = request_data_begin(request);
    json_write_begin(&json, '[');
    if (may_fetch(request))
        backend->pull_write(backend->context, &result->polled, &json);
    json_write_end(&json, ']');
    json_write_name(&json, "stale");
    json_write_begin(&json, '[');
    for (uint32_t i = 0; i < poll->result_count; i++)
        if (poll->results[i].is_stale)
            json_write_text(&json, poll->results[i].receipt);
    json_write_end(&json, ']');
    json_member_u64(&json, "publishers", result->polled.publishers);
    if (result->polled.has_more)
        json_member_boolean(&json, "more", true);
    if (result->polled.retry_seconds != 0)
        request_header_number(request, "retry-after", result->polled.retry_seconds);
    request_data_send(request, &json, 200);
}

static void on_refused(struct request *request, const struct backend_result *result)
{
    if (result->code == ERR_CONFLICT)
        request_refuse(request, 409, "second_fetcher",
                       "Another process fetches with this token, which has a link: each would get "
                       "a part of its messages. After a restart this ends by itself. If it lasts, "
                       "give each site a token of its own.");
    else
        request_fail_result(request, result);
}

void pull_poll(struct request *request)
{
    const struct backend *backend = request_backend(request);
    struct pull_poll *poll = arena_take(&request->arena, sizeof *poll);
    struct problem problem = {0};
    request_body_poll(request->body, &request->arena, &problem, poll);
    if (request_failed(request, &problem))
        return;
    poll->name = request->caller.name;
    poll->topics = request->caller.topics;
    request->held = poll;
    uint64_t ticket = request_wait(request, on_polled);
    request->fail = on_refused;
    backend->pull(backend->context, ticket, poll);
}
