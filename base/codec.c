#include "base/codec.h"

#include "base/error.h"
#include "base/memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void encoder_grow(struct encoder *encoder, size_t size)
{
    size_t capacity = encoder->capacity == 0 ? 256 : encoder->capacity * 2;
    if (capacity < encoder->length + size)
        capacity = encoder->length + size;
    encoder->data = memory_resize(encoder->data, capacity);
    encoder->capacity = capacity;
}

void encoder_string(struct encoder *encoder, struct slice bytes)
{
    encoder_u32(encoder, (uint32_t)bytes.length);
    encoder_bytes(encoder, bytes);
}

void encoder_decimal(struct encoder *encoder, uint64_t number)
{
    char digits[20];
    size_t at = sizeof digits;
    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    encoder_bytes(encoder, slice_of(digits + at, sizeof digits - at));
}

void encoder_print(struct encoder *encoder, const char *format, ...)
{
    enum { MOSTLY = 128 };
    va_list arguments, again;
    va_start(arguments, format);
    va_copy(again, arguments);
    char *to = (char *)encoder_extend(encoder, MOSTLY);
    int length = vsnprintf(to, MOSTLY, format, arguments);
    va_end(arguments);
    encoder->length -= MOSTLY;
    if (length >= MOSTLY) {
        /* One byte more for the NUL, which is then given back. */
        to = (char *)encoder_extend(encoder, (size_t)length + 1);
        vsnprintf(to, (size_t)length + 1, format, again);
        encoder->length--;
    } else if (length > 0) {
        encoder->length += (size_t)length;
    }
    va_end(again);
}

const char *encoder_text(struct encoder *encoder)
{
    encoder_u8(encoder, '\0');
    encoder->length--;
    return (const char *)encoder->data;
}

void encoder_close(struct encoder *encoder)
{
    free(encoder->data);
    *encoder = (struct encoder){0};
}

struct slice decoder_string(struct decoder *decoder)
{
    return decoder_bytes(decoder, decoder_u32(decoder));
}

bool decoder_done(const struct decoder *decoder)
{
    return !decoder->failed && decoder->offset == decoder->input.length;
}

int decoder_end(const struct decoder *decoder)
{
    return decoder_done(decoder) ? 0 : ERR_CORRUPT;
}
