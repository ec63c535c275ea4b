#include "envelope.h"

#include "command.h"
#include "provenance.h"

void envelope_write_attributes(struct json_writer *json, struct slice attributes)
{
    struct slice name;
    struct slice value;
    json_write_name(json, "attributes");
    json_write_begin(json, '{');
    while (attribute_next(&attributes, &name, &value) == 0) {
        json_write_name_slice(json, name);
        json_write_text(json, value);
    }
    json_write_end(json, '}');
}

void envelope_write(struct encoder *out, const struct message *message, struct slice topic,
                    const char *public_id)
{
    struct json_writer json = json_writer_of(out);
    json_write_begin(&json, '{');
    json_member_u64(&json, "id", message->id);
    json_member_string(&json, "public_id", public_id);
    json_member_text(&json, "topic", topic);
    json_member_text_or_null(&json, "key", message->key);
    json_member_time(&json, "received_at", message->received_ms);
    envelope_write_attributes(&json, message->attributes);
    if (message->encoding != ENCODING_NONE) {
        json_member_text_or_null(&json, "content_type", message->content_type);
        json_member_string(&json, "payload_encoding", payload_encoding_text(message->encoding));
    }
    provenance_write(&json, message);
    json_write_name(&json, "payload");
    json_write_raw(&json, message->payload);
    json_write_end(&json, '}');
}

const char *payload_encoding_text(enum payload_encoding encoding)
{
    static const char *const texts[] = {
        [ENCODING_JSON] = "json", [ENCODING_TEXT] = "text", [ENCODING_BASE64] = "base64"};
    return texts[encoding];
}
