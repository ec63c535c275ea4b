#include "http/json/link_body.h"

#include "http/wire/gzip.h"
#include "http/wire/trace_parent.h"

#include "base/utf8.h"
#include "storage/model/original.h"

#include <assert.h>
#include <stdlib.h>

#define REFUSED "refused by the centre: "

static const uint64_t TIME_MS_MAX = UINT64_C(253402300799999); /* The end of the year 9999. */

/* ---- One line ---- */

static bool is_text(struct slice text, size_t length_max)
{
    for (size_t at = 0, length; at < text.length; at += length)
        if ((length = utf8_length(text.data + at, text.length - at)) == 0)
            return false;
    return text.length <= length_max;
}

/* These go into headers. */
static bool is_printable(struct slice text, size_t length_max)
{
    for (size_t at = 0; at < text.length; at++)
        if ((text.data[at] < ' ' && text.data[at] != '\t') || text.data[at] == 0x7f)
            return false;
    return text.length <= length_max;
}

static bool is_json(struct slice text)
{
    struct json_scan scan = json_scan_of(text);
    struct json_value value;
    return json_scan_value(&scan, &value) && json_scan_end(&scan);
}

/* Adds the size of their names and values to *bytes. */
static bool attributes_are_valid(struct slice attributes, size_t *bytes)
{
    struct slice names[BOUND_ATTRIBUTES];
    struct slice name, value;
    for (uint32_t count = 0; attribute_next(&attributes, &name, &value) == 0; count++) {
        if (count == BOUND_ATTRIBUTES || name.length == 0 || !is_text(name, BOUND_ATTRIBUTE_NAME) ||
            !is_text(value, BOUND_ATTRIBUTE_VALUE))
            return false;
        for (uint32_t i = 0; i < count; i++)
            if (slice_equal(names[i], name))
                return false;
        names[count] = name;
        *bytes += name.length + value.length;
    }
    return true;
}

static bool fields_are_valid(const struct message *message, const struct provenance *provenance)
{
    char trace[TRACE_PARENT_LENGTH + 1];
    return is_text(message->key, BOUND_KEY) && is_text(message->origin, 2 * BOUND_TARGET) &&
           is_printable(message->content_type, BOUND_HEADER_VALUE) &&
           (message->traceparent.length == 0 ||
            (message->traceparent.length == TRACE_PARENT_LENGTH &&
             trace_parent_read(message->traceparent, trace))) &&
           provenance->received_ms <= TIME_MS_MAX &&
           is_printable(provenance->origin, (size_t)BOUND_LINK_HOPS * (BOUND_TOKEN_NAME + 1));
}

/* What has come through an inbox is measured as it is there: by its body. */
static size_t size_of(const struct message *message, size_t attribute_bytes,
                      struct encoder *scratch)
{
    return message->encoding != ENCODING_NONE
               ? original_body(message, scratch).length
               : message->payload.length + message->key.length + attribute_bytes;
}

static const char *check_line(const struct link_line *line, const struct body_limits *limits,
                              struct encoder *scratch)
{
    const struct message *message = &line->message;
    size_t attribute_bytes = 0;
    if (line->code == ERR_VERSION)
        return REFUSED "the message has a field that its version does not know";
    if (line->code != 0 || !fields_are_valid(message, &line->provenance) ||
        !attributes_are_valid(message->attributes, &attribute_bytes))
        return REFUSED "a field of the message is invalid";
    if (!is_json(message->payload))
        return REFUSED "the payload is not JSON";
    if (size_of(message, attribute_bytes, scratch) > limits->message_bytes_max)
        return REFUSED "the message is larger than its --max-message-bytes";
    static_assert(BOUND_LINK_HOPS == 16, "as the text says");
    if (line->provenance.via.length > BOUND_LINK_HOPS * sizeof(uint64_t))
        return REFUSED "the message has passed more than 16 links";
    return NULL;
}

/* ---- The body ---- */

static void add_line(struct link_body *body, const struct link_line *line, const char *refusal)
{
    uint32_t *count = &body->arrival.count;
    if (refusal == NULL) {
        body->lines = memory_grow(body->lines, &body->line_capacity, *count, sizeof *line);
        body->lines[(*count)++] = *line;
        return;
    }
    body->refusals = memory_grow(body->refusals, &body->refusal_capacity, body->refusal_count,
                                 sizeof *body->refusals);
    body->refusals[body->refusal_count] =
        (struct link_refusal){*count + body->refusal_count, refusal};
    body->refusal_count++;
}

static int read_lines(struct link_body *body, struct slice rest, const struct body_limits *limits)
{
    struct encoder scratch = {0};
    struct link_line line;
    int rc;
    while ((rc = link_line_next(&rest, &line)) == 0 &&
           body->arrival.count + body->refusal_count < BOUND_OPEN_POSITIONS)
        add_line(body, &line, check_line(&line, limits, &scratch));
    encoder_close(&scratch);
    body->arrival.lines = body->lines;
    return rc == ERR_END ? 0 : rc == 0 ? ERR_TOO_LARGE : rc;
}

const char *link_body_read(struct link_body *body, struct slice packed,
                           const struct body_limits *limits)
{
    if (!gzip_unpack(packed, &body->plain))
        return "The body is not in the gzip format.";
    struct slice rest = encoder_slice(&body->plain);
    int rc = link_head_next(&rest, &body->arrival.head);
    if (rc == 0)
        rc = read_lines(body, rest, limits);
    static_assert(BOUND_OPEN_POSITIONS == 1024, "as the text says");
    return rc == ERR_VERSION     ? "The request is that of a newer version: upgrade this cluster."
           : rc == ERR_TOO_LARGE ? "The request has more than 1024 lines."
           : rc != 0             ? "The body is not the request of a link."
                                 : NULL;
}

void link_body_close(struct link_body *body)
{
    encoder_close(&body->plain);
    free(body->lines);
    free(body->refusals);
}
