#include "storage/model/target_place.h"

#include "base/codec.h"
#include "base/endpoint.h"
#include "base/hex.h"
#include "base/slice_parse.h"

#include <ctype.h>

uint8_t target_next_byte(struct slice *text, bool *ret_escaped)
{
    int escaped = percent_take(text);
    *ret_escaped = escaped >= 0;
    if (escaped >= 0)
        return (uint8_t)escaped;
    uint8_t byte = text->data[0];
    *text = slice_of(text->data + 1, text->length - 1);
    return byte;
}

/* Returns the last five digits of a port, which was validated before. */
static uint32_t number_of(struct slice port)
{
    uint32_t number = 0;
    for (size_t i = 0; i < port.length; i++)
        number = (number * 10 + (port.data[i] - (uint32_t)'0')) % 100000;
    return number;
}

static void add_path(struct encoder *out, struct slice path)
{
    encoder_u8(out, '/');
    if (path.length > 0 && path.data[0] == '/')
        path = slice_of(path.data + 1, path.length - 1);
    while (path.length > 0 && path.data[0] != '#') {
        bool escaped;
        uint8_t byte = target_next_byte(&path, &escaped);
        /* An escape stays only if the plain byte would mean something else (RFC 3986, 6.2.2.2). */
        if (escaped && !percent_is_unreserved(byte))
            percent_escape(out, byte);
        else
            encoder_u8(out, byte);
        /* A percent sign that begins no escape must not begin one in the result. */
        if (!escaped && byte == '%')
            encoder_u8(out, '%');
    }
}

struct slice target_place(struct slice url, struct arena *arena)
{
    struct encoder out = {0};
    uint32_t scheme = endpoint_take_scheme(&url); /* The scheme's default port. */
    size_t length = endpoint_authority_length(url);
    struct slice host = slice_of(url.data, length);
    struct slice port = endpoint_split(&host);
    encoder_print(&out, "%u ", scheme);
    for (size_t i = 0; i < host.length; i++)
        encoder_u8(&out, (uint8_t)tolower(host.data[i]));
    encoder_print(&out, " %u ", port.length == 0 ? scheme : number_of(port));
    add_path(&out, slice_of(url.data + length, url.length - length));
    struct slice text = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return text;
}

struct slice target_password(struct slice url)
{
    (void)endpoint_take_scheme(&url);
    size_t length = endpoint_authority_length(url);
    const uint8_t *at = length == 0 ? NULL : memrchr(url.data, '@', length);
    if (at == NULL)
        return slice_of(NULL, 0);
    const uint8_t *colon = memchr(url.data, ':', (size_t)(at - url.data));
    const uint8_t *begin = colon == NULL ? url.data : colon + 1;
    return slice_of(begin, (size_t)(at - begin));
}

struct slice target_masked(struct slice url, struct arena *arena)
{
    struct slice password = target_password(url);
    struct encoder out = {0};
    if (password.data == NULL)
        return url;
    size_t before = (size_t)(password.data - url.data);
    encoder_bytes(&out, slice_of(url.data, before));
    encoder_bytes(&out, slice_text("***"));
    encoder_bytes(&out, slice_after(url, before + password.length));
    struct slice masked = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return masked;
}
