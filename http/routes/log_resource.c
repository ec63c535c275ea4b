/* The log level of the node that is asked. It is in that node's memory alone, so a restart ends a
 * change. */
#include "http/json/body_fields.h"
#include "http/routes/resources.h"
#include "http/server/access_log.h"

void log_level_get(struct request *request)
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

void log_level_change(struct request *request)
{
    static const char *const names[] = {"level", NULL};
    struct problem problem = {0};
    struct body_fields fields;
    uint32_t level = 0;
    if (body_fields_scan_strict(&fields, request->body, names, &request->arena, &problem) &&
        !body_fields_choice(&fields, "level", logger_level_names, &level) &&
        body_fields_filled(&fields, "level") == NULL)
        body_fields_expect(&fields, "level", "debug, info, warn or error");
    if (request_failed(request, &problem))
        return;
    access_log_level(request, (enum logger_level)level);
    logger_set_lowest((enum logger_level)level);
    log_level_get(request);
}
