#include "slice_parse.h"

#include <strings.h>

static bool is_space(uint8_t byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

struct slice slice_trim(struct slice text)
{
    while (text.length > 0 && is_space(text.data[0]))
        text = slice_of(text.data + 1, text.length - 1);
    while (text.length > 0 && is_space(text.data[text.length - 1]))
        text.length--;
    return text;
}

struct slice slice_take_until(struct slice *rest, char separator)
{
    if (rest->length == 0)
        return *rest;
    const uint8_t *at = memchr(rest->data, separator, rest->length);
    struct slice taken =
        slice_of(rest->data, at == NULL ? rest->length : (size_t)(at - rest->data));
    size_t length = taken.length + (at != NULL);
    *rest = slice_of(rest->data + length, rest->length - length);
    return taken;
}

bool slice_take_prefix(struct slice *text, const char *prefix)
{
    size_t length = strlen(prefix);
    if (text->length < length || strncasecmp((const char *)text->data, prefix, length) != 0)
        return false;
    *text = slice_of(text->data + length, text->length - length);
    return true;
}

bool slice_has_part(struct slice text, struct slice part)
{
    for (size_t at = 0; part.length > 0 && at + part.length <= text.length; at++)
        if (slice_equal_ignoring_case(slice_of(text.data + at, part.length), part))
            return true;
    return part.length == 0;
}
