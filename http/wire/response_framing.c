#include "http/wire/response_framing.h"

#include "base/slice_parse.h"
#include "http/wire/header_list.h"

static bool takes_length(struct response_framing *framing, uint16_t status, struct slice value)
{
    uint64_t length = 0;
    bool is_clear = header_number(&value, &length) && value.length == 0 && length <= INT64_MAX &&
                    !framing->has_chunks && (!framing->has_length || length == framing->length) &&
                    (length == 0 || !response_has_no_body(status));
    framing->has_length = true;
    framing->length = length;
    return is_clear;
}

static bool takes_encoding(struct response_framing *framing, uint16_t status, struct slice value)
{
    bool is_clear = slice_is_word(value, "chunked") && !framing->has_chunks &&
                    !framing->has_length && !response_has_no_body(status);
    framing->has_chunks = true;
    return is_clear;
}

void response_framing_read(struct response_framing *framing, uint16_t status, struct slice line)
{
    if (framing->has_ended || line.length == 0)
        return;
    if (slice_is(line, "\n") || slice_is(line, "\r\n")) {
        *framing = (struct response_framing){.is_doubtful = framing->is_doubtful,
                                             .has_ended = status >= 200 || status == 101};
        return;
    }
    framing->is_doubtful |= line.data[0] == ' ' || line.data[0] == '\t';
    struct slice name = slice_trim(slice_take_until(&line, ':'));
    if (slice_is_word(name, "content-length"))
        framing->is_doubtful |= !takes_length(framing, status, slice_trim(line));
    else if (slice_is_word(name, "transfer-encoding"))
        framing->is_doubtful |= !takes_encoding(framing, status, slice_trim(line));
}
