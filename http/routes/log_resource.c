/* The log level of the node that is asked. It is in that node's memory alone, so a restart ends a
 * change. */
#include "http/json/body_fields.h"
#include "http/routes/resources.h"
#include "http/server/access_log.h"
#include "http/server/server_internal.h"

/* A node that is behind may still accept a revoked token. So it catches up, and then checks the token
 * again. If this returns false, the request waits or has been answered. */
static bool is_current(struct request *request)
{
    const struct backend_result refusal = {
        .code = ERR_UNAVAILABLE,
        .detail = "This node cannot catch up with a leader. Restart it with --log-level."};
    if (request_is_current(request))
        return true;
    if (request->is_readmitted)
        request_fail_result(request, &refusal);
    else
        dispatch_readmit(request);
    return false;
}

static void send_level(struct request *request)
{
    const struct backend *backend = request_backend(request);
    struct backend_status status = {0};
    backend->status(backend->context, &status);
    struct json_writer json = request_data_begin(request);
    json_write_begin(&json, '{');
    json_member_u64(&json, "node", status.node_id);
    json_member_string(&json, "level", logger_level_names[logger_lowest()]);
    json_write_end(&json, '}');
    request_data_send(request, &json, 200);
}

void log_level_get(struct request *request)
{
    if (is_current(request))
        send_level(request);
}

void log_level_change(struct request *request)
{
    static const char *const names[] = {"level", NULL};
    struct problem problem = {0};
    struct body_fields fields;
    uint32_t level = 0;
    if (!is_current(request))
        return;
    if (body_fields_scan_strict(&fields, request->body, names, &request->arena, &problem) &&
        !body_fields_choice(&fields, "level", logger_level_names, &level) &&
        body_fields_filled(&fields, "level") == NULL)
        body_fields_expect(&fields, "level", "debug, info, warn or error");
    if (request_failed(request, &problem))
        return;
    access_log_level(request, (enum logger_level)level);
    logger_set_lowest((enum logger_level)level);
    send_level(request);
}
