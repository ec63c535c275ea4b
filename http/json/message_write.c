/* Writes messages and deliveries as JSON. A payload's bytes stay as they were published. */
#include "http/json/publisher_options.h"
#include "http/json/shapes.h"

#include "base/public_id.h"
#include "storage/model/command.h"
#include "storage/model/envelope.h"
#include "storage/model/provenance.h"

enum { PREVIEW_BYTES = 256 };

static void write_history(struct json_writer *json, const struct delivery *delivery,
                          enum role reader)
{
    json_write_name(json, "history");
    json_write_begin(json, '[');
    for (uint32_t i = 0; i < delivery->history_count; i++)
        attempt_write(json, &delivery->history[i], delivery->targets[i], reader);
    json_write_end(json, ']');
}

/* Writes the history and the explanation of a delivery, which lists leave out. */
static void write_details(struct json_writer *json, const struct backend_result *result,
                          uint32_t index, enum role reader)
{
    write_history(json, &result->messages.all[0].deliveries[index], reader);
    json_write_name(json, "explanation");
    if (index < result->messages.explanation_count)
        explanation_write(json, result, index);
    else
        json_write_null(json);
}

static void write_delivery(struct json_writer *json, const struct message_view *view,
                           uint32_t index)
{
    const struct delivery *delivery = &view->deliveries[index];
    bool scheduled = delivery->state == DELIVERY_SCHEDULED;
    json_member_u64(json, "publisher", delivery->publisher_id);
    json_member_text(json, "target", delivery->target);
    if (delivery->publisher_target.length > 0)
        json_member_text(json, "publisher_target", delivery->publisher_target);
    json_member_string(json, "type", publisher_type_text(delivery->type));
    json_member_string(json, "state", delivery_state_text(delivery_shown_state(delivery)));
    json_member_u64(json, "attempts", delivery->attempts);
    json_member_time(json, "processed_at", delivery->processed_ms);
    json_member_time(json, "next_attempt_at",
                     scheduled ? view->message.schedule_ms : delivery->next_attempt_ms);
    json_member_boolean(json, "maybe_duplicate", delivery->maybe_duplicate);
    json_member_u64_or_null(json, "replay", delivery->replay_id);
    delivery_write_last_error(json, delivery);
}

static void write_attributes(struct json_writer *json, struct slice encoded)
{
    struct slice name, value;
    json_write_begin(json, '{');
    while (attribute_next(&encoded, &name, &value) == 0) {
        json_write_name_slice(json, name);
        json_write_text(json, value);
    }
    json_write_end(json, '}');
}

/* A message has the state of its least advanced delivery. */
static const char *state_of(const struct message_view *view)
{
    if (view->delivery_count == 0)
        return view->message.cancelled ? delivery_state_text(DELIVERY_DISCARDED) : "stored";
    enum delivery_state least = delivery_shown_state(&view->deliveries[0]);
    for (uint32_t i = 1; i < view->delivery_count; i++)
        if (delivery_shown_state(&view->deliveries[i]) < least)
            least = delivery_shown_state(&view->deliveries[i]);
    return delivery_state_text(least);
}

/* Writes the first bytes as text, and cuts no character in two. */
static void write_preview(struct json_writer *json, struct slice payload)
{
    size_t length = payload.length < PREVIEW_BYTES ? payload.length : PREVIEW_BYTES;
    while (length > 0 && length < payload.length && (payload.data[length] & 0xc0) == 0x80)
        length--;
    json_member_text(json, "preview", slice_of(payload.data, length));
}

/* Customers are not told about the members. */
static void write_replicas(struct json_writer *json, const struct backend_result *result,
                           enum role reader)
{
    json_write_name(json, "replicated_to");
    if (result->messages.replicas == NULL || !limited_sees_sources(reader)) {
        json_write_null(json);
        return;
    }
    json_write_begin(json, '[');
    for (uint32_t i = 0; i < result->messages.replica_count; i++)
        json_write_number(json, result->messages.replicas[i]);
    json_write_end(json, ']');
}

void message_write(struct json_writer *json, const struct backend_result *result, uint32_t index,
                   enum message_depth depth, enum role reader, bool is_shared)
{
    const struct message_view *view = &result->messages.all[index];
    const struct message *message = &view->message;
    char public_id[PUBLIC_ID_SIZE];
    public_id_format(public_id, id_space_public(result->id_spaces, id_source_of(message)),
                     message->id);
    json_write_begin(json, '{');
    json_member_u64(json, "id", message->id);
    json_member_text(json, "public_id", slice_of(public_id, PUBLIC_ID_LENGTH));
    json_member_text(json, "topic", view->topic);
    json_member_text_or_null(json, "key", message->key);
    json_member_text_or_null(json, "event_type", view->event_type);
    json_member_text_or_null(json, "event_type_from", view->event_type_from);
    json_write_name(json, "attributes");
    write_attributes(json, message->attributes);
    if (depth == MESSAGE_WHOLE) {
        json_write_name(json, "payload");
        json_write_raw(json, message->payload);
        json_member_string(json, "payload_encoding", payload_encoding_text(message->encoding));
        json_member_text_or_null(json, "content_type", message->content_type);
        json_member_text_or_null(
            json, "origin", !limited_sees_sources(reader) ? slice_of(NULL, 0) : message->origin);
    } else {
        write_preview(json, message->payload);
    }
    json_member_u64(json, "size", message->payload.length);
    json_member_time(json, "received_at", message->received_ms);
    if (depth == MESSAGE_WHOLE)
        write_replicas(json, result, reader);
    provenance_write(json, message);
    json_member_time(json, "schedule_at", message->schedule_ms);
    json_member_boolean(json, "cancelled", message->cancelled);
    if (depth == MESSAGE_WHOLE && message->cancelled)
        json_member_time(json, "was_scheduled_for", view->former_due_ms);
    if (is_shared)
        json_member_boolean(json, "cancellable", false);
    json_member_string(json, "state", state_of(view));
    if (view->partial)
        json_member_boolean(json, "deliveries_partial", true);
    json_write_name(json, "deliveries");
    json_write_begin(json, '[');
    for (uint32_t i = 0; i < view->delivery_count; i++) {
        json_write_begin(json, '{');
        write_delivery(json, view, i);
        if (depth == MESSAGE_WHOLE)
            write_details(json, result, i, reader);
        json_write_end(json, '}');
    }
    json_write_end(json, ']');
    json_write_end(json, '}');
}
