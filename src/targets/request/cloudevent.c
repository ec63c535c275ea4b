#include "cloudevent.h"

#include "base/hex.h"
#include "base/json_write.h"
#include "base/utf8.h"
#include "storage/model/command.h"

#include <stdio.h>

/* Returns whether an attribute may become an extension: its name has only lower-case letters and
 * digits (CloudEvents 1.0, naming conventions), and is not one of the envelope's. */
static bool is_extension(struct slice name)
{
    static const char *const taken[] = {"data", "database64", "datacontenttype", "dataschema",
                                        "id",   "source",     "specversion",     "subject",
                                        "time", "type"};
    if (name.length == 0)
        return false;
    for (size_t i = 0; i < name.length; i++) {
        uint8_t byte = name.data[i];
        if (!(byte >= 'a' && byte <= 'z') && !(byte >= '0' && byte <= '9'))
            return false;
    }
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++) {
        if (slice_is(name, taken[i]))
            return false;
    }
    return true;
}

static struct slice attribute_named(struct slice attributes, const char *wanted,
                                    const char *otherwise)
{
    struct slice value = attribute_find(attributes, slice_text(wanted));
    return value.length > 0 ? value : slice_text(otherwise);
}

/* Returns whether a string may contain this character (CloudEvents 1.0, type system): no control
 * characters and no Unicode noncharacters. */
static bool is_allowed(const uint8_t *at, size_t length)
{
    if (length == 1)
        return at[0] >= 0x20 && at[0] != 0x7f;
    if (length == 2)
        return !(at[0] == 0xc2 && at[1] < 0xa0);
    uint8_t last = at[length - 1];
    if (length == 3 && at[0] == 0xef && at[1] == 0xb7)
        return last < 0x90 || last > 0xaf; /* U+FDD0 to U+FDEF. */
    /* The last two code points of each plane, such as U+FFFE and U+FFFF. */
    bool ends = last >= 0xbe && at[length - 2] == 0xbf;
    return !(ends && (length == 3 ? at[0] == 0xef : (at[1] & 0x0f) == 0x0f));
}

/* Percent-encodes characters that are not allowed: a line feed becomes "%0A". So different values
 * stay different, and none is left out. */
static void write_value(struct json_writer *json, struct slice value)
{
    struct encoder escaped = {0};
    size_t done = 0; /* Bytes of the value that are in `escaped`. */
    for (size_t i = 0, length; i < value.length; i += length) {
        length = utf8_length(value.data + i, value.length - i);
        if (length == 0)
            length = 1; /* The writer replaces it. */
        else if (!is_allowed(value.data + i, length)) {
            encoder_bytes(&escaped, slice_of(value.data + done, i - done));
            for (size_t k = i; k < i + length; k++)
                percent_escape(&escaped, value.data[k]);
            done = i + length;
        }
    }
    if (escaped.length > 0) {
        encoder_bytes(&escaped, slice_of(value.data + done, value.length - done));
        value = encoder_slice(&escaped);
    }
    json_write_text(json, value);
    encoder_close(&escaped);
}

/* With any type but JSON, a string in `data` is the body itself (JSON format, section 3.1). */
static struct slice data_type_of(const struct message *message)
{
    if (message->encoding < ENCODING_TEXT)
        return slice_text("application/json");
    if (message->content_type.length > 0)
        return message->content_type;
    return slice_text(message->encoding == ENCODING_TEXT ? "text/plain"
                                                         : "application/octet-stream");
}

void cloudevent_write(struct encoder *out, const struct delivery_send *send, const char *public_id)
{
    const struct message *message = &send->shared->message;
    struct json_writer json = json_writer_of(out);
    char source[300];
    struct slice attributes = message->attributes;
    struct slice name;
    struct slice value;
    snprintf(source, sizeof source, "/topics/%.*s", (int)send->topic.length,
             (const char *)send->topic.data);
    json_write_begin(&json, '{');
    json_member_string(&json, "specversion", "1.0");
    json_member_string(&json, "id", public_id);
    json_member_string(&json, "source", source);
    json_write_name(&json, "type");
    write_value(&json, attribute_named(attributes, "type", "postoffice.message"));
    json_member_time(&json, "time", message->received_ms);
    if (message->key.length > 0) {
        json_write_name(&json, "subject");
        write_value(&json, message->key);
    }
    while (attribute_next(&attributes, &name, &value) == 0) {
        if (!is_extension(name))
            continue;
        json_write_name_slice(&json, name);
        write_value(&json, value);
    }
    json_write_name(&json, "datacontenttype");
    write_value(&json, data_type_of(message));
    json_write_name(&json, message->encoding == ENCODING_BASE64 ? "data_base64" : "data");
    json_write_raw(&json, message->payload);
    json_write_end(&json, '}');
}
