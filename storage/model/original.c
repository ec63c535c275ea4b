#include "original.h"

#include "base/base64.h"
#include "base/bounds.h"
#include "base/json_scan.h"
#include "base/json_write.h"
#include "base/slice_parse.h"
#include "base/utf8.h"
#include "command.h"

#include <stdio.h>

static bool is_json(struct slice body)
{
    struct json_scan scan = json_scan_of(body);
    struct json_value value;
    return json_scan_value(&scan, &value) && json_scan_end(&scan);
}

/* Other control characters would take six bytes each. */
static bool is_text(struct slice body)
{
    for (size_t at = 0, length; at < body.length; at += length) {
        uint8_t byte = body.data[at];
        length = utf8_length(body.data + at, body.length - at);
        if (length == 0 || (byte < ' ' && byte != '\t' && byte != '\r' && byte != '\n'))
            return false;
    }
    return true;
}

void original_keep(struct message *message, struct slice body, struct encoder *made)
{
    struct json_writer json = json_writer_of(made);
    made->length = 0;
    if (is_json(body)) {
        message->encoding = ENCODING_JSON;
    } else if (is_text(body)) {
        message->encoding = ENCODING_TEXT;
        json_write_text(&json, body);
    } else {
        message->encoding = ENCODING_BASE64;
        encoder_u8(made, '"');
        base64_encode(body, made);
        encoder_u8(made, '"');
    }
    message->payload = message->encoding == ENCODING_JSON ? body : encoder_slice(made);
}

struct slice original_body(const struct message *message, struct encoder *made)
{
    struct slice string = slice_trim(message->payload);
    made->length = 0;
    if (message->encoding < ENCODING_TEXT || string.length < 2 || string.data[0] != '"')
        return message->payload;
    struct slice inner = slice_of(string.data + 1, string.length - 2);
    if (inner.length == 0)
        return inner;
    if (message->encoding == ENCODING_TEXT)
        json_unescape(inner, made);
    else if (!base64_decode(inner, encoder_extend(made, base64_size(inner.length)), &made->length))
        return message->payload;
    return encoder_slice(made);
}
