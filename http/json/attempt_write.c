#include "http/json/attempt_write.h"

#include <sys/param.h>

enum { CLAUSE_SIZE = 256 };

struct slice attempt_excerpt(const struct attempt *attempt)
{
    return slice_of(attempt->response.data, MIN(attempt->response.length, CLAUSE_SIZE));
}

void attempt_describe_answer(struct encoder *out, const struct attempt *attempt)
{
    struct slice excerpt = attempt_excerpt(attempt);
    if (attempt->status != 0)
        encoder_print(out, "the target answered %u", attempt->status);
    else
        encoder_print(out, "%s", attempt_class_text(attempt->class));
    if (excerpt.length > 0)
        encoder_print(out, " (%.*s)", (int)excerpt.length, (const char *)excerpt.data);
}

void attempt_describe(struct encoder *out, const struct attempt *attempt)
{
    if (attempt->number == 0 && attempt->class == ATTEMPT_OK)
        return;
    if (attempt->status != 0)
        encoder_print(out, "%s, ", attempt_class_text(attempt->class));
    attempt_describe_answer(out, attempt);
}

void attempt_write_error(struct json_writer *json, const struct attempt *attempt, uint64_t at_ms)
{
    json_write_begin(json, '{');
    json_member_time(json, "at", at_ms);
    json_member_u64_or_null(json, "status", attempt->status);
    json_member_string(json, "class", attempt_class_text(attempt->class));
    json_member_text_or_null(json, "text", attempt->response);
    json_write_end(json, '}');
}

static void write_pairs(struct json_writer *json, const char *member, struct slice headers,
                        bool with_signature)
{
    struct slice name, value;
    if (headers.length == 0) {
        json_member_null(json, member);
        return;
    }
    json_write_name(json, member);
    json_write_begin(json, '{');
    while (text_list_next(&headers, &name) == 0 && text_list_next(&headers, &value) == 0) {
        bool hidden = !with_signature && slice_is(name, "webhook-signature");
        json_write_name_slice(json, name);
        json_write_text(json, hidden ? slice_text(SECRET_MASK) : value);
    }
    json_write_end(json, '}');
}

void headers_write(struct json_writer *json, struct slice headers, bool with_signature)
{
    write_pairs(json, "headers", headers, with_signature);
}

void attempt_write(struct json_writer *json, const struct attempt *attempt, struct slice target,
                   enum role reader)
{
    json_write_begin(json, '{');
    json_member_u64(json, "number", attempt->number);
    json_member_time(json, "started_at", attempt->started_ms);
    json_member_u64(json, "duration_ms", attempt->duration_ms);
    json_member_u64_or_null(json, "status", attempt->status);
    json_member_string(json, "class",
                       attempt->class == ATTEMPT_OK ? NULL : attempt_class_text(attempt->class));
    json_member_boolean(json, "maybe_duplicate", attempt->maybe_duplicate);
    json_member_text_or_null(json, "target", target);
    json_member_text_or_null(json, "response", attempt->response);
    write_pairs(json, "response_headers", attempt->answer_headers, false);
    headers_write(json, attempt->headers,
                  reader == ROLE_SUBSCRIBE || reader == ROLE_OPERATE || reader == ROLE_ADMIN);
    json_write_end(json, '}');
}

/* Writes the newest failure among the kept attempts. */
void delivery_write_last_error(struct json_writer *json, const struct delivery *delivery)
{
    json_write_name(json, "last_error");
    for (uint32_t i = delivery->history_count; i > 0; i--) {
        const struct attempt *attempt = &delivery->history[i - 1];
        if (attempt->class == ATTEMPT_OK)
            continue;
        attempt_write_error(json, attempt, attempt->started_ms + attempt->duration_ms);
        return;
    }
    json_write_null(json);
}
