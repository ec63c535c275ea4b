/* Serves GET /api/audit, which lists who changed what. */
#include "http/json/publisher_options.h"
#include "http/routes/resources.h"

#include "base/bounds.h"
#include "base/slice_parse.h"

/* ---- Snapshots ---- */

static void write_publisher(struct json_writer *json, const struct audit_snapshot *snapshot)
{
    const struct publisher *publisher = &snapshot->publisher;
    json_write_begin(json, '{');
    json_member_u64(json, "id", publisher->id);
    json_member_u64(json, "topic_id", publisher->topic_id);
    publisher_options_write(json, &publisher->options, false);
    json_member_boolean(json, "active", !publisher->paused);
    json_member_text_or_null(json, "state_reason", publisher->pause_reason);
    json_member_text_or_null(json, "paused_by", publisher->paused_by);
    json_member_u64(json, "backlog", snapshot->backlog);
    json_member_time(json, "created_at", publisher->created_ms);
    json_member_time(json, "updated_at", publisher->updated_ms);
    json_write_end(json, '}');
}

static void write_deliveries(struct json_writer *json, struct slice deliveries)
{
    struct decoder in = decoder_of(deliveries);
    json_write_begin(json, '{');
    json_write_name(json, "deliveries");
    json_write_begin(json, '[');
    while (decoder_left(&in) > 0) {
        uint32_t publisher = decoder_u32(&in);
        uint8_t state = decoder_u8(&in);
        json_write_begin(json, '{');
        json_member_u64(json, "publisher", publisher);
        json_member_string(json, "state", delivery_state_text((enum delivery_state)state));
        json_write_end(json, '}');
    }
    json_write_end(json, ']');
    json_write_end(json, '}');
}

static void write_number(struct json_writer *json, const char *name, uint64_t number)
{
    json_write_begin(json, '{');
    json_member_u64_or_null(json, name, number);
    json_write_end(json, '}');
}

static void write_snapshot(struct json_writer *json, const char *name, enum audit_action action,
                           const struct audit_snapshot *snapshot)
{
    json_write_name(json, name);
    if (!snapshot->there) {
        json_write_null(json);
        return;
    }
    if (audit_action_counts(action)) {
        json_write_begin(json, '{');
        json_member_u64(json, action == AUDIT_TOPIC_EXPIRE ? "removed" : "messages",
                        snapshot->removed);
        json_write_end(json, '}');
        return;
    }
    switch (audit_kind_of(action)) {
    case AUDIT_OF_TOPIC:
        topic_write(json, &snapshot->topic);
        break;
    case AUDIT_OF_PUBLISHER:
        write_publisher(json, snapshot);
        break;
    case AUDIT_OF_MESSAGE:
        write_deliveries(json, snapshot->deliveries);
        break;
    case AUDIT_OF_REPLAY:
        json_write_begin(json, '{');
        replay_write(json, &snapshot->replay);
        json_write_end(json, '}');
        break;
    case AUDIT_OF_TOKEN:
        token_write(json, &snapshot->token, 0);
        break;
    case AUDIT_OF_LEADER:
        write_number(json, "leader", snapshot->node_id);
        break;
    case AUDIT_OF_MEMBER:
        write_number(json, "member", snapshot->node_id);
        break;
    }
}

/* ---- The list ---- */

static void write_changed(struct json_writer *json, struct slice names)
{
    json_write_name(json, "changed");
    if (names.length == 0) {
        json_write_null(json);
        return;
    }
    json_write_begin(json, '[');
    while (names.length > 0)
        json_write_text(json, slice_trim(slice_take_until(&names, ',')));
    json_write_end(json, ']');
}

static void write_entry(struct json_writer *json, const struct audit_entry *entry)
{
    char subject[AUDIT_SUBJECT_SIZE];
    const struct audit_row *row = &entry->row;
    json_write_begin(json, '{');
    json_member_u64(json, "id", entry->id);
    json_member_time(json, "at", row->time_ms);
    json_member_text(json, "who", row->who);
    json_member_string(json, "action", audit_action_text(row->action));
    json_member_text(json, "subject", audit_subject(row, subject));
    json_member_text_or_null(json, "label", entry->label);
    json_member_text_or_null(json, "topic", entry->topic);
    json_member_text_or_null(json, "request_id", row->request_id);
    write_changed(json, row->changed);
    write_snapshot(json, "before", row->action, &entry->before);
    write_snapshot(json, "after", row->action, &entry->after);
    json_write_end(json, '}');
}

static void on_list(struct request *request, const struct backend_result *result)
{
    const struct audit_page *page = result->audit;
    struct json_writer json = request_data_begin(request);
    json_write_begin(&json, '[');
    for (uint32_t i = 0; i < page->count; i++)
        write_entry(&json, &page->entries[i]);
    request_page_end(request, &json, 'a', page->next);
}

#define ACTION_WORD(name, number, text, ...) " " text
static const char action_expected[] =
    "is invalid: a part of one of these is expected:" AUDIT_ACTIONS(ACTION_WORD);
#undef ACTION_WORD

static bool is_action(struct slice text)
{
    for (int i = 1; i <= AUDIT_ACTION_LAST; i++)
        if (audit_action_is((enum audit_action)i, text))
            return true;
    return false;
}

void audit_list(struct request *request)
{
    const struct backend *backend = request_backend(request);
    struct problem problem = {0};
    struct audit_query query = {.without_tokens = request->caller.role != ROLE_ADMIN,
                                .reach = request->caller.topics};
    query_string_get(&request->query, "who", &query.who);
    query_string_get(&request->query, "subject", &query.subject);
    if (query_string_get(&request->query, "action", &query.action) && !is_action(query.action))
        problem_parameter(&problem, "action", action_expected);
    query_string_page(&request->query, 'a', UINT64_MAX, &query.before, &query.limit, &problem);
    if (!request_failed(request, &problem))
        backend->audit_list(backend->context, request_wait(request, on_list), request->consistency,
                            &query);
}
