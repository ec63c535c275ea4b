/* The query string of an incoming webhook. Unlike original.c, this links without OpenSSL. */
#include "original.h"

#include "base/bounds.h"
#include "base/slice_parse.h"
#include "command.h"

#include <stdio.h>

uint32_t original_keep_query(struct encoder *attributes, struct slice query)
{
    char name[sizeof ORIGINAL_QUERY + 12] = ORIGINAL_QUERY;
    uint32_t count = 0;
    while (query.length > 0) {
        size_t length = query.length < BOUND_ATTRIBUTE_VALUE ? query.length : BOUND_ATTRIBUTE_VALUE;
        if (++count > 1)
            snprintf(name, sizeof name, ORIGINAL_QUERY "-%u", count);
        attribute_encode(attributes, slice_text(name), slice_of(query.data, length));
        query = slice_after(query, length);
    }
    return count;
}

void original_query(const struct message *message, struct encoder *out)
{
    struct slice attributes = message->attributes, name, value;
    while (message->encoding != ENCODING_NONE && attribute_next(&attributes, &name, &value) == 0 &&
           slice_take_prefix(&name, ORIGINAL_QUERY))
        encoder_bytes(out, value);
}
