#include "base/json_write.h"

#include "base/json_plain.h"
#include "base/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

static void put(struct json_writer *json, const char *bytes, size_t length)
{
    encoder_bytes(json->out, slice_of(bytes, length));
}

/* Most of JSON is written byte by byte: without a call where there is room. */
static inline void put_byte(struct json_writer *json, uint8_t byte)
{
    struct encoder *out = json->out;
    if (out->length < out->capacity)
        out->data[out->length++] = byte;
    else
        encoder_u8(out, byte);
}

/* The comma before an element that is not the first. */
static void separate(struct json_writer *json)
{
    if (json->comma)
        put_byte(json, ',');
    json->comma = true;
}

void json_write_begin(struct json_writer *json, char bracket)
{
    separate(json);
    put_byte(json, (uint8_t)bracket);
    json->comma = false;
}

void json_write_end(struct json_writer *json, char bracket)
{
    put_byte(json, (uint8_t)bracket);
    json->comma = true;
}

void json_write_name(struct json_writer *json, const char *name)
{
    size_t length = strlen(name);
    separate(json);
    uint8_t *to = encoder_extend(json->out, length + 3);
    to[0] = '"';
    memcpy(to + 1, name, length + 1);
    to[length + 1] = '"';
    to[length + 2] = ':';
    json->comma = false;
}

static void put_escape(struct json_writer *json, uint8_t byte)
{
    static const char short_forms[] = {
        ['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
        ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't',
    };
    char escape[8];
    if (byte < sizeof short_forms && short_forms[byte] != '\0') {
        put_byte(json, '\\');
        put_byte(json, (uint8_t)short_forms[byte]);
        return;
    }
    int length = snprintf(escape, sizeof escape, "\\u%04x", byte);
    put(json, escape, (size_t)length);
}

/* Returns the offset of the first byte from `at` on that is not ASCII, or needs an escape. */
static size_t skip_plain(struct slice text, size_t at)
{
    at = (size_t)(json_skip_plain(text.data + at, text.data + text.length) - text.data);
    while (at < text.length && (int8_t)text.data[at] >= 0x20 && text.data[at] != '"' &&
           text.data[at] != '\\')
        at++;
    return at;
}

void json_write_text(struct json_writer *json, struct slice text)
{
    separate(json);
    put_byte(json, '"');
    size_t plain = 0; /* Where the bytes not yet copied begin. */
    size_t at = 0;
    while (at < text.length && (at = skip_plain(text, at)) < text.length) {
        uint8_t byte = text.data[at];
        size_t length = byte < 0x80 ? 1 : utf8_length(text.data + at, text.length - at);
        if (length > 1) {
            at += length;
            continue;
        }
        encoder_bytes(json->out, slice_of(text.data + plain, at - plain));
        if (length == 0)
            put(json, "\xef\xbf\xbd", 3);
        else
            put_escape(json, byte);
        plain = ++at;
    }
    if (at > plain)
        encoder_bytes(json->out, slice_of(text.data + plain, at - plain));
    put_byte(json, '"');
}

void json_write_name_slice(struct json_writer *json, struct slice name)
{
    json_write_text(json, name);
    put_byte(json, ':');
    json->comma = false;
}

void json_write_number(struct json_writer *json, uint64_t number)
{
    separate(json);
    encoder_decimal(json->out, number);
}

void json_write_boolean(struct json_writer *json, bool value)
{
    json_write_raw(json, slice_text(value ? "true" : "false"));
}

void json_write_null(struct json_writer *json)
{
    json_write_raw(json, slice_text("null"));
}

void json_write_raw(struct json_writer *json, struct slice value)
{
    separate(json);
    encoder_bytes(json->out, value);
}

/* Writes the number's last digits, and a byte behind them. */
static char *put_digits(char *to, unsigned width, uint64_t number, char after)
{
    for (unsigned i = width; i > 0; i--) {
        to[i - 1] = (char)('0' + number % 10);
        number /= 10;
    }
    to[width] = after;
    return to + width + 1;
}

/* A list has thousands of them, and strftime() is slow. */
static void put_time(char *to, const struct tm *utc, uint64_t time_ms)
{
    to = put_digits(to, 4, (uint64_t)utc->tm_year + 1900, '-');
    to = put_digits(to, 2, (uint64_t)utc->tm_mon + 1, '-');
    to = put_digits(to, 2, (uint64_t)utc->tm_mday, 'T');
    to = put_digits(to, 2, (uint64_t)utc->tm_hour, ':');
    to = put_digits(to, 2, (uint64_t)utc->tm_min, ':');
    to = put_digits(to, 2, (uint64_t)utc->tm_sec, '.');
    to = put_digits(to, 3, time_ms, 'Z');
    *to = '\0';
}

const char *time_text(uint64_t time_ms, char text[TIME_TEXT_SIZE])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm utc;
    size_t length = 0;
    bool known = gmtime_r(&seconds, &utc) != NULL;
    if (known && utc.tm_year < 10000 - 1900) {
        put_time(text, &utc, time_ms);
        return text;
    }
    if (known)
        length = strftime(text, TIME_TEXT_SIZE, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(text + length, TIME_TEXT_SIZE - length, ".%03" PRIu64 "Z", time_ms % 1000);
    return text;
}

void json_write_time(struct json_writer *json, uint64_t time_ms)
{
    char text[TIME_TEXT_SIZE];
    if (time_ms == 0)
        json_write_null(json);
    else
        json_write_text(json, slice_text(time_text(time_ms, text)));
}

void json_member_text(struct json_writer *json, const char *name, struct slice text)
{
    json_write_name(json, name);
    json_write_text(json, text);
}

void json_member_string(struct json_writer *json, const char *name, const char *text)
{
    json_write_name(json, name);
    if (text == NULL)
        json_write_null(json);
    else
        json_write_text(json, slice_text(text));
}

void json_member_text_or_null(struct json_writer *json, const char *name, struct slice text)
{
    if (text.length == 0)
        json_member_null(json, name);
    else
        json_member_text(json, name, text);
}

void json_member_u64(struct json_writer *json, const char *name, uint64_t number)
{
    json_write_name(json, name);
    json_write_number(json, number);
}

void json_member_u64_or_null(struct json_writer *json, const char *name, uint64_t number)
{
    if (number == 0)
        json_member_null(json, name);
    else
        json_member_u64(json, name, number);
}

void json_member_boolean(struct json_writer *json, const char *name, bool value)
{
    json_write_name(json, name);
    json_write_boolean(json, value);
}

void json_member_time(struct json_writer *json, const char *name, uint64_t time_ms)
{
    json_write_name(json, name);
    json_write_time(json, time_ms);
}

void json_member_null(struct json_writer *json, const char *name)
{
    json_write_name(json, name);
    json_write_null(json);
}
