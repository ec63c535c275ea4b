/* Encodes message records, as they are in commands and in the store's runs. Apply copies a record
 * without encoding it again. Its form is checked once, when it is applied; later the run's checksum
 * protects it. Each message has exactly one encoding: tags ascend, and absent fields have no
 * tag. */
#include "command.h"
#include "idempotency.h"

#include <assert.h>

enum message_tag {
    TAG_SCHEDULE = 1,
    TAG_KEY = 2,
    TAG_TRACEPARENT = 3,
    TAG_ORIGIN = 4,
    TAG_ORIGINAL = 5,
    TAG_PROVENANCE = 6,
};
enum { TAG_HEADER_SIZE = 3 };
static_assert(MESSAGE_SCHEDULE_OFFSET == MESSAGE_HEADER_SIZE + TAG_HEADER_SIZE,
              "the schedule has the lowest tag, so it comes first");

size_t command_messages_begin(struct encoder *out, uint64_t time_ms, uint32_t count)
{
    return command_messages_begin_once(out, time_ms, NULL, count);
}

size_t command_messages_begin_once(struct encoder *out, uint64_t time_ms,
                                   const struct idempotency *request, uint32_t count)
{
    size_t begun = command_begin(out, COMMAND_MESSAGES, time_ms);
    if (request != NULL) {
        command_flag(out, begun, COMMAND_KEYED);
        idempotency_encode(out, request);
    }
    encoder_u32(out, count);
    return begun;
}

size_t command_messages_begin_linked(struct encoder *out, uint64_t time_ms, struct slice mark,
                                     uint32_t count)
{
    size_t begun = command_begin(out, COMMAND_MESSAGES, time_ms);
    assert(mark.length <= UINT16_MAX);
    command_flag(out, begun, COMMAND_LINKED);
    encoder_u16(out, (uint16_t)mark.length);
    encoder_bytes(out, mark);
    encoder_u32(out, count);
    return begun;
}

int command_messages_decode(struct slice body, uint32_t *ret_count, struct slice *ret_records)
{
    struct decoder in = decoder_of(body);
    uint32_t count = decoder_u32(&in);
    struct slice records = decoder_bytes(&in, decoder_left(&in));
    if (in.failed || records.length / MESSAGE_HEADER_SIZE < count)
        return ERR_CORRUPT;
    *ret_count = count;
    *ret_records = records;
    return 0;
}

static size_t tag_size(struct slice value)
{
    return value.length == 0 ? 0 : TAG_HEADER_SIZE + value.length;
}

static size_t original_size(const struct message *message)
{
    return message->encoding == ENCODING_NONE ? 0
                                              : TAG_HEADER_SIZE + 1 + message->content_type.length;
}

static size_t tags_size(const struct message *message)
{
    return (message->schedule_ms == 0 ? 0 : TAG_HEADER_SIZE + 8) + tag_size(message->key) +
           tag_size(message->traceparent) + tag_size(message->origin) + original_size(message) +
           tag_size(message->provenance);
}

size_t message_encoded_size(const struct message *message)
{
    return MESSAGE_HEADER_SIZE + tags_size(message) + message->attributes.length +
           message->payload.length;
}

static void tag_encode(struct encoder *out, enum message_tag tag, struct slice value)
{
    if (value.length == 0)
        return;
    assert(value.length <= UINT16_MAX);
    encoder_u8(out, (uint8_t)tag);
    encoder_u16(out, (uint16_t)value.length);
    encoder_bytes(out, value);
}

static void original_encode(struct encoder *out, const struct message *message)
{
    if (message->encoding == ENCODING_NONE)
        return;
    assert(message->content_type.length < UINT16_MAX);
    encoder_u8(out, TAG_ORIGINAL);
    encoder_u16(out, (uint16_t)(1 + message->content_type.length));
    encoder_u8(out, (uint8_t)message->encoding);
    encoder_bytes(out, message->content_type);
}

void message_encode(struct encoder *out, const struct message *message)
{
    encoder_u64(out, 0);
    encoder_u32(out, message->topic_id);
    encoder_u32(out, (uint32_t)tags_size(message));
    encoder_u32(out, (uint32_t)message->attributes.length);
    encoder_u32(out, (uint32_t)message->payload.length);
    if (message->schedule_ms != 0) {
        uint8_t schedule[8];
        put_u64(schedule, message->schedule_ms | (message->cancelled ? MESSAGE_CANCELLED : 0));
        tag_encode(out, TAG_SCHEDULE, slice_of(schedule, sizeof schedule));
    }
    tag_encode(out, TAG_KEY, message->key);
    tag_encode(out, TAG_TRACEPARENT, message->traceparent);
    tag_encode(out, TAG_ORIGIN, message->origin);
    original_encode(out, message);
    tag_encode(out, TAG_PROVENANCE, message->provenance);
    encoder_bytes(out, message->attributes);
    encoder_bytes(out, message->payload);
}

static int tags_decode(struct slice tags, struct message *message)
{
    struct decoder in = decoder_of(tags);
    uint8_t last = 0;
    while (decoder_left(&in) > 0) {
        uint8_t tag = decoder_u8(&in);
        struct slice value = decoder_bytes(&in, decoder_u16(&in));
        if (in.failed || tag <= last || value.length == 0)
            return ERR_CORRUPT;
        last = tag;
        switch (tag) {
        case TAG_SCHEDULE:
            if (value.length != 8 || (get_u64(value.data) & ~MESSAGE_CANCELLED) == 0)
                return ERR_CORRUPT;
            message->schedule_ms = get_u64(value.data) & ~MESSAGE_CANCELLED;
            message->cancelled = (get_u64(value.data) & MESSAGE_CANCELLED) != 0;
            break;
        case TAG_KEY:
            message->key = value;
            break;
        case TAG_TRACEPARENT:
            message->traceparent = value;
            break;
        case TAG_ORIGIN:
            message->origin = value;
            break;
        case TAG_ORIGINAL:
            if (value.data[0] == ENCODING_NONE || value.data[0] > ENCODING_BASE64)
                return value.data[0] == ENCODING_NONE ? ERR_CORRUPT : ERR_VERSION;
            message->encoding = value.data[0];
            message->content_type = slice_of(value.data + 1, value.length - 1);
            break;
        case TAG_PROVENANCE:
            message->provenance = value;
            break;
        default:
            return ERR_VERSION;
        }
    }
    return in.failed ? ERR_CORRUPT : 0;
}

static int attributes_check(struct slice attributes)
{
    struct slice name;
    struct slice value;
    int rc;
    do {
        rc = attribute_next(&attributes, &name, &value);
    } while (rc == 0);
    return rc == ERR_END ? 0 : rc;
}

size_t message_head_size(struct slice begin)
{
    return MESSAGE_HEADER_SIZE + (size_t)get_u32(begin.data + 12) + get_u32(begin.data + 16);
}

/* Reads the record up to its payload, of which it sets only the length. */
static int head_decode(struct decoder *in, struct message *message)
{
    message->received_ms = decoder_u64(in);
    message->topic_id = decoder_u32(in);
    uint32_t tags_length = decoder_u32(in);
    uint32_t attributes_length = decoder_u32(in);
    message->payload = slice_of(NULL, decoder_u32(in));
    struct slice tags = decoder_bytes(in, tags_length);
    message->attributes = decoder_bytes(in, attributes_length);
    if (in->failed)
        return ERR_CORRUPT;
    int rc = tags_decode(tags, message);
    return rc == 0 ? attributes_check(message->attributes) : rc;
}

int message_head_decode(struct slice head, struct message *message)
{
    struct decoder in = decoder_of(head);
    struct message read = {.id = message->id};
    int rc = head_decode(&in, &read);
    if (rc == 0)
        *message = read;
    return rc;
}

struct message message_copy_head(struct arena *arena, const struct message *message)
{
    struct message copy = *message;
    struct slice *texts[] = {&copy.key,          &copy.traceparent, &copy.origin,
                             &copy.content_type, &copy.attributes,  &copy.provenance};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        *texts[i] = arena_copy(arena, *texts[i]);
    return copy;
}

int message_next(struct slice *records, struct message *message)
{
    if (records->length == 0)
        return ERR_END;
    struct decoder in = decoder_of(*records);
    struct message read = {.id = message->id};
    int rc = head_decode(&in, &read);
    if (rc == 0)
        read.payload = decoder_bytes(&in, read.payload.length);
    if (rc != 0 || in.failed)
        return rc != 0 ? rc : ERR_CORRUPT;
    records->data += in.offset;
    records->length -= in.offset;
    *message = read;
    return 0;
}

void attribute_encode(struct encoder *out, struct slice name, struct slice value)
{
    assert(name.length <= UINT16_MAX && value.length <= UINT16_MAX);
    encoder_u16(out, (uint16_t)name.length);
    encoder_u16(out, (uint16_t)value.length);
    encoder_bytes(out, name);
    encoder_bytes(out, value);
}

int attribute_next(struct slice *attributes, struct slice *ret_name, struct slice *ret_value)
{
    if (attributes->length == 0)
        return ERR_END;
    struct decoder in = decoder_of(*attributes);
    uint16_t name_length = decoder_u16(&in);
    uint16_t value_length = decoder_u16(&in);
    struct slice name = decoder_bytes(&in, name_length);
    struct slice value = decoder_bytes(&in, value_length);
    if (in.failed)
        return ERR_CORRUPT;
    attributes->data += in.offset;
    attributes->length -= in.offset;
    *ret_name = name;
    *ret_value = value;
    return 0;
}

struct slice attribute_find(struct slice attributes, struct slice name)
{
    struct slice found, value;
    while (attribute_next(&attributes, &found, &value) == 0) {
        if (slice_equal(found, name))
            return value;
    }
    return slice_of(NULL, 0);
}
