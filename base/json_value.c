/* What a scanned value means: its text or its number. The scan has checked the grammar, so that
 * only meaning can be wrong here. */
#include "base/error.h"
#include "base/hex.h"
#include "base/json_scan.h"
#include "base/utf8.h"

#include <stdckdint.h>

static uint32_t four_digits(const uint8_t *at)
{
    uint32_t unit = 0;
    for (int i = 0; i < 4; i++)
        unit = unit << 4 | (uint32_t)hex_digit(at[i]);
    return unit;
}

/* The character of a \u escape, of two when it begins a surrogate pair. *at stands on the first
 * digit and is moved behind the last. */
static int unicode_escape(const uint8_t **at, const uint8_t *end, uint32_t *ret_point)
{
    uint32_t unit = four_digits(*at);
    *at += 4;
    if (unit < 0xd800 || unit > 0xdfff) {
        *ret_point = unit;
        return 0;
    }
    if (unit > 0xdbff || end - *at < 6 || (*at)[0] != '\\' || (*at)[1] != 'u')
        return ERR_INVALID;
    uint32_t second = four_digits(*at + 2);
    if (second < 0xdc00 || second > 0xdfff)
        return ERR_INVALID;
    *at += 6;
    *ret_point = 0x10000 + ((unit - 0xd800) << 10) + (second - 0xdc00);
    return 0;
}

static uint8_t plain_escape(uint8_t letter)
{
    switch (letter) {
    case 'b':
        return '\b';
    case 'f':
        return '\f';
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    default:
        return letter; /* A quote, a backslash, a slash. */
    }
}

/* Decodes what comes next inside a string into `to`, which has room for four bytes, and moves *at
 * behind it. */
static int decode_next(const uint8_t **at, const uint8_t *end, uint8_t *to, size_t *ret_length)
{
    *ret_length = 1;
    if (**at != '\\') {
        *to = *(*at)++;
        return 0;
    }
    uint8_t letter = (*at)[1];
    *at += 2;
    if (letter != 'u') {
        *to = plain_escape(letter);
        return 0;
    }
    uint32_t point;
    int rc = unicode_escape(at, end, &point);
    if (rc == 0)
        *ret_length = (size_t)(utf8_put(to, point) - to);
    return rc;
}

static struct slice inside_quotes(const struct json_value *value)
{
    return slice_of(value->span.data + 1, value->span.length - 2);
}

struct json_scan json_scan_foreign(struct slice text)
{
    struct json_scan scan = json_scan_of(text);
    scan.at += text.length - utf8_without_mark(text).length;
    return scan;
}

int json_value_text(const struct json_value *value, struct arena *arena, struct slice *ret_text)
{
    struct slice inner = inside_quotes(value);
    if (!value->escaped) {
        *ret_text = inner;
        return 0;
    }
    /* Decoding never lengthens: six bytes of escape make at most three. */
    uint8_t *start = arena_try(arena, inner.length);
    if (start == NULL)
        return ERR_NO_MEMORY;
    uint8_t *to = start;
    const uint8_t *end = inner.data + inner.length;
    for (const uint8_t *at = inner.data; at < end;) {
        const uint8_t *escape = memchr(at, '\\', (size_t)(end - at));
        size_t length = (size_t)((escape == NULL ? end : escape) - at);
        memcpy(to, at, length);
        to += length;
        at += length;
        if (at == end)
            break;
        int rc = decode_next(&at, end, to, &length);
        if (rc != 0)
            return rc;
        to += length;
    }
    *ret_text = slice_of(start, (size_t)(to - start));
    return 0;
}

void json_unescape(struct slice json, struct encoder *out)
{
    const uint8_t *at = json.data, *end = json.data + json.length;
    while (at < end) {
        const uint8_t *escape = memchr(at, '\\', (size_t)(end - at));
        const uint8_t *plain_end = escape == NULL ? end : escape;
        uint8_t piece[4];
        size_t length;
        encoder_bytes(out, slice_of(at, (size_t)(plain_end - at)));
        at = plain_end;
        if (at == end)
            break;
        if (decode_next(&at, end, piece, &length) == 0)
            encoder_bytes(out, slice_of(piece, length));
        else
            encoder_bytes(out, slice_of(escape, (size_t)(at - escape)));
    }
}

static bool compare(const struct json_value *value, struct slice text, bool whole)
{
    if (value->kind != KIND_STRING)
        return false;
    struct slice inner = inside_quotes(value);
    if (!value->escaped)
        return slice_equal(
            whole || inner.length < text.length ? inner : slice_of(inner.data, text.length), text);
    const uint8_t *end = inner.data + inner.length;
    size_t same = 0;
    for (const uint8_t *at = inner.data; at < end && (whole || same < text.length);) {
        uint8_t piece[4];
        size_t length;
        if (decode_next(&at, end, piece, &length) != 0 || text.length - same < length ||
            memcmp(text.data + same, piece, length) != 0)
            return false;
        same += length;
    }
    return same == text.length;
}

bool json_value_equals(const struct json_value *value, struct slice text)
{
    return compare(value, text, true);
}

bool json_value_begins(const struct json_value *value, struct slice text)
{
    return compare(value, text, false);
}

bool json_value_is(const struct json_value *value, const char *text)
{
    return json_value_equals(value, slice_text(text));
}

bool json_value_u64(const struct json_value *value, uint64_t *ret_number)
{
    if (value->kind != KIND_NUMBER)
        return false;
    uint64_t number = 0;
    for (size_t i = 0; i < value->span.length; i++) {
        uint8_t byte = value->span.data[i];
        if (byte < '0' || byte > '9' || ckd_mul(&number, number, 10u) ||
            ckd_add(&number, number, (uint64_t)(byte - '0')))
            return false;
    }
    *ret_number = number;
    return true;
}
