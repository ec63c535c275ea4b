#include "base/log_buffer.h"

#include <assert.h>
#include <string.h>

bool log_buffer_put(struct log_buffer *buffer, struct slice line, bool important)
{
    assert(line.length > 0 && line.length <= LOG_PART_BYTES);
    uint64_t used = buffer->put - buffer->taken;
    uint64_t limit = important ? LOG_BUFFER_BYTES : LOG_BUFFER_BYTES - LOG_BUFFER_RESERVE;
    if ((buffer->dropped > 0 && !important) || used + line.length > limit) {
        buffer->dropped++;
        return false;
    }
    size_t at = buffer->put % LOG_BUFFER_BYTES;
    size_t first = LOG_BUFFER_BYTES - at;
    if (first > line.length)
        first = line.length;
    memcpy(buffer->ring + at, line.data, first);
    memcpy(buffer->ring, line.data + first, line.length - first);
    buffer->put += line.length;
    return true;
}

size_t log_buffer_take(struct log_buffer *buffer, uint64_t upto, uint8_t part[LOG_PART_BYTES])
{
    uint64_t end = upto < buffer->put ? upto : buffer->put;
    if (end <= buffer->taken)
        return 0;
    size_t length =
        end - buffer->taken < LOG_PART_BYTES ? (size_t)(end - buffer->taken) : LOG_PART_BYTES;
    size_t at = buffer->taken % LOG_BUFFER_BYTES;
    size_t first = LOG_BUFFER_BYTES - at;
    if (first > length)
        first = length;
    memcpy(part, buffer->ring + at, first);
    memcpy(part + first, buffer->ring, length - first);
    while (part[length - 1] != '\n')
        length--;
    buffer->taken += length;
    return length;
}

uint64_t log_buffer_take_gap(struct log_buffer *buffer)
{
    uint64_t dropped = buffer->dropped;
    if (buffer->taken != buffer->put)
        return 0;
    buffer->dropped = 0;
    return dropped;
}
