/* codec.h - fixed-width integers and byte strings to and from memory.
 *
 * Values are little-endian; keys are big-endian, so that bytes compare as numbers do. An encoder
 * grows and never fails (small sizes) or is bounded by its caller; a decoder never reads beyond its
 * end: the first overrun sets `failed`, and everything read after it is zero, so that a caller
 * checks once, at the end. What each message needs many times is inline.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_CODEC_H
#define POSTOFFICE_BASE_CODEC_H

#include "base/slice.h"

#include <endian.h>

/* ---- Integers ---- */

static inline void put_u16(uint8_t *to, uint16_t value)
{
    value = htole16(value);
    memcpy(to, &value, sizeof value);
}

static inline void put_u32(uint8_t *to, uint32_t value)
{
    value = htole32(value);
    memcpy(to, &value, sizeof value);
}

static inline void put_u64(uint8_t *to, uint64_t value)
{
    value = htole64(value);
    memcpy(to, &value, sizeof value);
}

static inline uint16_t get_u16(const uint8_t *from)
{
    uint16_t value;
    memcpy(&value, from, sizeof value);
    return le16toh(value);
}

static inline uint32_t get_u32(const uint8_t *from)
{
    uint32_t value;
    memcpy(&value, from, sizeof value);
    return le32toh(value);
}

static inline uint64_t get_u64(const uint8_t *from)
{
    uint64_t value;
    memcpy(&value, from, sizeof value);
    return le64toh(value);
}

/* Big-endian, for keys. */
static inline void put_key_u32(uint8_t *to, uint32_t value)
{
    value = htobe32(value);
    memcpy(to, &value, sizeof value);
}

static inline void put_key_u64(uint8_t *to, uint64_t value)
{
    value = htobe64(value);
    memcpy(to, &value, sizeof value);
}

static inline uint32_t get_key_u32(const uint8_t *from)
{
    uint32_t value;
    memcpy(&value, from, sizeof value);
    return be32toh(value);
}

static inline uint64_t get_key_u64(const uint8_t *from)
{
    uint64_t value;
    memcpy(&value, from, sizeof value);
    return be64toh(value);
}

/* ---- Encoding ---- */

struct encoder {
    uint8_t *data; /* Owned; free with encoder_close(). */
    size_t length;
    size_t capacity;
};

/* Enlarges the memory to hold `size` more bytes. Aborts when there is none. */
void encoder_grow(struct encoder *encoder, size_t size);

/* Room for `size` more bytes; returns where they start and counts them as used. */
static inline uint8_t *encoder_extend(struct encoder *encoder, size_t size)
{
    if (encoder->capacity - encoder->length < size)
        encoder_grow(encoder, size);
    uint8_t *start = encoder->data + encoder->length;
    encoder->length += size;
    return start;
}

static inline void encoder_u8(struct encoder *encoder, uint8_t value)
{
    *encoder_extend(encoder, 1) = value;
}

static inline void encoder_u16(struct encoder *encoder, uint16_t value)
{
    put_u16(encoder_extend(encoder, 2), value);
}

static inline void encoder_u32(struct encoder *encoder, uint32_t value)
{
    put_u32(encoder_extend(encoder, 4), value);
}

static inline void encoder_u64(struct encoder *encoder, uint64_t value)
{
    put_u64(encoder_extend(encoder, 8), value);
}

static inline void encoder_bytes(struct encoder *encoder, struct slice bytes)
{
    if (bytes.length > 0)
        memcpy(encoder_extend(encoder, bytes.length), bytes.data, bytes.length);
}

/* A u32 length, then the bytes. */
void encoder_string(struct encoder *encoder, struct slice bytes);
/* The number in decimal digits. */
void encoder_decimal(struct encoder *encoder, uint64_t number);
/* Text as by printf(), of any length; without a terminating NUL. */
void encoder_print(struct encoder *encoder, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* What is there as text: a NUL stands behind it and is not counted. Borrowed until the encoder
 * changes. */
const char *encoder_text(struct encoder *encoder);
void encoder_close(struct encoder *encoder);

static inline struct slice encoder_slice(const struct encoder *encoder)
{
    return slice_of(encoder->data, encoder->length);
}

/* ---- Decoding ---- */

struct decoder {
    struct slice input; /* Borrowed. */
    size_t offset;
    bool failed;
};

static inline struct decoder decoder_of(struct slice input)
{
    return (struct decoder){.input = input};
}

/* Returns the next `size` bytes, or NULL after an overrun. */
static inline const uint8_t *decoder_take(struct decoder *decoder, size_t size)
{
    if (decoder->failed || decoder->input.length - decoder->offset < size) {
        decoder->failed = true;
        return NULL;
    }
    const uint8_t *start = decoder->input.data + decoder->offset;
    decoder->offset += size;
    return start;
}

static inline uint8_t decoder_u8(struct decoder *decoder)
{
    const uint8_t *from = decoder_take(decoder, 1);
    return from == NULL ? 0 : *from;
}

static inline uint16_t decoder_u16(struct decoder *decoder)
{
    const uint8_t *from = decoder_take(decoder, 2);
    return from == NULL ? 0 : get_u16(from);
}

static inline uint32_t decoder_u32(struct decoder *decoder)
{
    const uint8_t *from = decoder_take(decoder, 4);
    return from == NULL ? 0 : get_u32(from);
}

static inline uint64_t decoder_u64(struct decoder *decoder)
{
    const uint8_t *from = decoder_take(decoder, 8);
    return from == NULL ? 0 : get_u64(from);
}

/* Borrowed from the input. */
static inline struct slice decoder_bytes(struct decoder *decoder, size_t length)
{
    if (length == 0)
        return slice_of(NULL, 0);
    const uint8_t *from = decoder_take(decoder, length);
    return from == NULL ? slice_of(NULL, 0) : slice_of(from, length);
}

struct slice decoder_string(struct decoder *decoder); /* u32 length first. */
/* Everything was read and nothing overran. */
bool decoder_done(const struct decoder *decoder);
/* The same for formats that end where their last field does: 0, or ERR_CORRUPT. */
int decoder_end(const struct decoder *decoder);
static inline size_t decoder_left(const struct decoder *decoder)
{
    return decoder->failed ? 0 : decoder->input.length - decoder->offset;
}

#endif
