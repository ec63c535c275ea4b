/* A template on the first line, and its values behind it: what is accepted gives JSON of the
 * template's shape. */
#include "fuzz.h"

#include "base/json_scan.h"
#include "base/json_template.h"

static bool read_whole(struct slice text, struct json_value *ret_value)
{
    struct json_scan scan = json_scan_of(text);
    return json_scan_value(&scan, ret_value) && json_scan_end(&scan);
}

/* Takes one value of each. Only a string with a placeholder may differ. */
static void check_shape(struct json_scan *given, struct json_scan *filled)
{
    struct json_value a, b;
    uint8_t first = json_scan_peek(given);
    if (first != '{' && first != '[') {
        FUZZ_CHECK(json_scan_value(given, &a) && json_scan_value(filled, &b));
        FUZZ_CHECK(slice_equal(a.span, b.span) ||
                   memmem(a.span.data, a.span.length, "{{", 2) != NULL);
        return;
    }
    enum json_kind around = given->inside;
    enum json_kind kind = first == '{' ? KIND_OBJECT : KIND_ARRAY;
    FUZZ_CHECK(json_scan_enter(given, kind) && json_scan_enter(filled, kind));
    for (;;) {
        bool more = kind == KIND_OBJECT ? json_scan_name(given, &a) : json_scan_next(given);
        FUZZ_CHECK(more ==
                   (kind == KIND_OBJECT ? json_scan_name(filled, &b) : json_scan_next(filled)));
        if (!more)
            break;
        FUZZ_CHECK(kind == KIND_ARRAY || slice_equal(a.span, b.span));
        check_shape(given, filled);
    }
    json_scan_leave(given, around);
    json_scan_leave(filled, around);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice values = slice_of(data, size);
    struct slice text = fuzz_line(&values);
    uint8_t *copy = fuzz_copy(text);
    struct encoder out = {0};
    struct json_value whole;
    size_t offset;
    text.data = copy;
    if (json_template_check(text, &offset) != NULL) {
        FUZZ_CHECK(offset <= text.length);
    } else if (read_whole(values, &whole)) {
        FUZZ_CHECK(json_template_fill(text, whole.span, SIZE_MAX, &out));
        struct json_scan given = json_scan_of(text);
        struct json_scan filled = json_scan_of(encoder_slice(&out));
        check_shape(&given, &filled);
        FUZZ_CHECK(json_scan_end(&filled));
    }
    encoder_close(&out);
    free(copy);
    return 0;
}
