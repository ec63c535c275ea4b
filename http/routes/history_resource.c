/* Serves GET /api/history, which lists what has happened to topics, publishers, circuits and
 * leadership. */
#include "http/routes/resources.h"
#include "http/server/identity.h"

/* For an opened circuit, it describes the last failure in the same way as other answers do. */
static void write_detail(struct json_writer *json, const struct history_row *row)
{
    struct attempt cause = {
        .number = 1, .class = row->class, .status = row->status, .response = row->detail};
    struct encoder words = {0};
    if (row->action == HISTORY_OPENED)
        attempt_describe_answer(&words, &cause);
    else
        encoder_bytes(&words, row->detail);
    json_member_text_or_null(json, "detail", encoder_slice(&words));
    encoder_close(&words);
}

static void write_entry(struct request *request, struct json_writer *json,
                        const struct history_entry *entry)
{
    const struct backend *backend = request_backend(request);
    const struct history_row *row = &entry->row;
    json_write_begin(json, '{');
    json_member_u64(json, "id", entry->id);
    json_member_time(json, "at", row->time_ms);
    json_member_string(json, "type", history_type_text(row->type));
    json_member_string(json, "action", history_action_text(row->action));
    json_member_u64_or_null(json, "publisher", row->publisher_id);
    json_member_text_or_null(json, "topic", row->topic);
    json_member_text_or_null(
        json, "target",
        backend->publisher_target(backend->context, row->publisher_id, &request->arena));
    json_member_u64_or_null(json, "node", row->node_id);
    json_member_text_or_null(json, "who", row->who);
    write_detail(json, row);
    json_write_end(json, '}');
}

static void on_list(struct request *request, const struct backend_result *result)
{
    const struct history_page *page = result->history;
    struct json_writer json = request_data_begin(request);
    json_write_begin(&json, '[');
    for (uint32_t i = 0; i < page->count; i++)
        write_entry(request, &json, &page->entries[i]);
    request_page_end(request, &json, 'h', page->next);
}

void history_list(struct request *request)
{
    const struct backend *backend = request_backend(request);
    const struct query_string *parameters = &request->query;
    struct history_query query = {.reach = request->caller.topics};
    struct problem problem = {0};
    struct slice type;
    request_query_id(request, "publisher", &query.publisher_id, &problem);
    if (query_string_get(parameters, "topic", &query.topic))
        identity_check_topic(request, query.topic, &problem);
    if (query_string_get(parameters, "type", &type) && !history_type_find(type, &query.type))
        problem_parameter(&problem, "type",
                          "is invalid: topic, publisher, circuit, leader or secrets is expected");
    query_string_time(parameters, "from", TIMESTAMP_START, &query.from_ms, &problem);
    query_string_time(parameters, "to", TIMESTAMP_END, &query.to_ms, &problem);
    query_string_page(parameters, 'h', UINT64_MAX, &query.before, &query.limit, &problem);
    if (!request_failed(request, &problem))
        backend->history_list(backend->context, request_wait(request, on_list),
                              request->consistency, &query);
}
