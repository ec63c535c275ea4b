/* The shapes of attempts, in JSON and in words. */
#include "http/resources.h"

enum { CLAUSE_SIZE = 256 };

void attempt_say(struct encoder *out, const struct attempt *attempt)
{
    int length = attempt->response.length < CLAUSE_SIZE
                     ? (int)attempt->response.length
                     : CLAUSE_SIZE;
    if (attempt->number == 0 && attempt->class == ATTEMPT_OK)
        return;
    encoder_print(out, "%s", attempt_class_text(attempt->class));
    if (attempt->status != 0)
        encoder_print(out, ", the target answered %u", attempt->status);
    if (length > 0)
        encoder_print(out, " (%.*s)", length,
                      (const char *)attempt->response.data);
}

void attempt_write_error(struct json_writer *json,
                         const struct attempt *attempt, uint64_t at_ms)
{
    json_write_begin(json, '{');
    json_member_time(json, "at", at_ms);
    json_member_u64_or_null(json, "status", attempt->status);
    json_member_string(json, "class", attempt_class_text(attempt->class));
    json_member_text_or_null(json, "text", attempt->response);
    json_write_end(json, '}');
}

void attempt_write(struct json_writer *json, const struct attempt *attempt)
{
    json_write_begin(json, '{');
    json_member_u64(json, "number", attempt->number);
    json_member_time(json, "started_at", attempt->started_ms);
    json_member_u64(json, "duration_ms", attempt->duration_ms);
    json_member_u64_or_null(json, "status", attempt->status);
    json_member_string(json, "class",
                       attempt->class == ATTEMPT_OK
                           ? NULL
                           : attempt_class_text(attempt->class));
    json_member_boolean(json, "maybe_duplicate", attempt->maybe_duplicate);
    json_member_text_or_null(json, "response", attempt->response);
    json_write_end(json, '}');
}

/* The newest failure of those kept. */
void delivery_write_last_error(struct json_writer *json,
                               const struct delivery *delivery)
{
    json_write_name(json, "last_error");
    for (uint32_t i = delivery->history_count; i > 0; i--) {
        const struct attempt *attempt = &delivery->history[i - 1];
        if (attempt->class == ATTEMPT_OK)
            continue;
        attempt_write_error(json, attempt,
                            attempt->started_ms + attempt->duration_ms);
        return;
    }
    json_write_null(json);
}
