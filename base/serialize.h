/* serialize.h - describes a binary record once, for writing, reading and measuring.
 *
 * A description is a function that names the record's fields in their order:
 *
 *     static void pause_serialize(struct serializer *s, struct pause *pause)
 *     {
 *         serialize_u32(s, &pause->id);
 *         serialize_bool(s, &pause->paused);
 *         if (pause->paused)
 *             serialize_string(s, &pause->reason);
 *     }
 *     DEFINE_ENCODER(pause_encode, struct pause, pause_serialize)
 *     DEFINE_DECODER(pause_decode, struct pause, pause_serialize)
 *
 * A description may branch on the fields that it has named so far. It changes the record only when
 * reading, so the record may be constant for writing and measuring. Reading starts with a zeroed
 * record, whose slices then borrow from the input. The byte order is that of codec.h.
 *
 * The first fault ends the reading: later fields are zero, and the caller checks once, at the end.
 * Malformed input is ERR_CORRUPT; a value that only a newer program knows is ERR_VERSION. Thread:
 * any. */
#ifndef POSTOFFICE_BASE_SERIALIZE_H
#define POSTOFFICE_BASE_SERIALIZE_H

#include "base/codec.h"
#include "base/error.h"

#include <endian.h>

struct arena;

/* The state of one pass over a record. Set `in` to read the record, `out` to write it, or neither
 * to measure its size. */
struct serializer {
    struct decoder *in;
    struct encoder *out;
    size_t size;         /* When measuring, the encoded size of the fields so far, in bytes. */
    struct arena *arena; /* Holds the arrays that are read. */
    /* The error code of a failed read. Malformed input does not set this member. So check for
     * failure with serializer_result(), which covers both cases. */
    int error;
};

/* Returns the first error that reading has met, or 0. */
int serializer_result(const struct serializer *s);
/* Ends the reading. Returns the first error that it has met, ERR_CORRUPT if input is left over, or
 * 0. */
int serializer_end(const struct serializer *s);

/* ---- Checks, which apply only to reading ---- */

/* Ends the reading with this error, unless it has failed already. */
void serialize_fail(struct serializer *s, int error);

static inline void serialize_check(struct serializer *s, bool well_formed)
{
    if (!well_formed)
        serialize_fail(s, ERR_CORRUPT);
}

static inline void serialize_check_known(struct serializer *s, bool known)
{
    if (!known)
        serialize_fail(s, ERR_VERSION);
}

/* Returns whether the record has its optional last part. When writing, that is `present`. When
 * reading, it is whether any input is left. */
static inline bool serialize_has_more(const struct serializer *s, bool present)
{
    return s->in != NULL ? decoder_left(s->in) > 0 : present;
}

/* ---- Numbers ---- */

/* Reads or writes the low `size` bytes of a number, and returns the number. It is inline because it
 * is on the path of every delivery. */
static inline uint64_t serialize_number(struct serializer *s, uint64_t value, size_t size)
{
    struct decoder *in = s->in;
    struct encoder *out = s->out;
    uint64_t bytes = 0;
    if (in != NULL) {
        if (decoder_left(in) < size) {
            in->failed = true;
            return 0;
        }
        memcpy(&bytes, in->input.data + in->offset, size);
        in->offset += size;
        return le64toh(bytes);
    }
    bytes = htole64(value);
    if (out == NULL) {
        s->size += size;
    } else if (out->capacity - out->length >= size) {
        size_t length = out->length;
        memcpy(out->data + length, &bytes, size);
        out->length = length + size;
    } else {
        memcpy(encoder_extend(out, size), &bytes, size);
    }
    return value;
}

static inline void serialize_u8(struct serializer *s, uint8_t *value)
{
    uint64_t number = serialize_number(s, *value, sizeof *value);
    if (s->in != NULL)
        *value = (uint8_t)number;
}

static inline void serialize_u16(struct serializer *s, uint16_t *value)
{
    uint64_t number = serialize_number(s, *value, sizeof *value);
    if (s->in != NULL)
        *value = (uint16_t)number;
}

static inline void serialize_u32(struct serializer *s, uint32_t *value)
{
    uint64_t number = serialize_number(s, *value, sizeof *value);
    if (s->in != NULL)
        *value = (uint32_t)number;
}

static inline void serialize_u64(struct serializer *s, uint64_t *value)
{
    uint64_t number = serialize_number(s, *value, sizeof *value);
    if (s->in != NULL)
        *value = number;
}

/* Serializes a bool as one byte, 0 or 1. */
void serialize_bool(struct serializer *s, bool *value);

/* Serializes an enum as one byte. Reading a value above `last` fails with ERR_VERSION. */
static inline void serialize_enum(struct serializer *s, unsigned *value, unsigned last)
{
    uint8_t byte = (uint8_t)*value;
    serialize_u8(s, &byte);
    serialize_check_known(s, byte <= last);
    if (s->in != NULL)
        *value = byte <= last ? byte : 0;
}

/* Serializes up to eight `bool *` as one byte, with the first as the lowest bit. Reading fails with
 * ERR_VERSION if any other bit is set. */
#define SERIALIZE_FLAGS(s, ...)                                                                    \
    serialize_flags(s, (bool *const[]){__VA_ARGS__}, sizeof(bool *[]){__VA_ARGS__} / sizeof(bool *))
static inline void serialize_flags(struct serializer *s, bool *const *flags, unsigned count)
{
    uint8_t byte = 0;
    for (unsigned i = 0; s->in == NULL && i < count; i++)
        byte |= (uint8_t)(*flags[i] ? 1u << i : 0);
    serialize_u8(s, &byte);
    serialize_check_known(s, byte >> count == 0);
    for (unsigned i = 0; s->in != NULL && i < count; i++)
        *flags[i] = (byte >> i & 1) != 0;
}

/* ---- Bytes ---- */

/* Serializes `length` bytes. When writing, that must be the slice's length. */
void serialize_bytes(struct serializer *s, struct slice *bytes, size_t length);
/* Serializes a u32 length and that many bytes. */
void serialize_string(struct serializer *s, struct slice *bytes);
/* Serializes all bytes up to the end of the record. */
void serialize_rest(struct serializer *s, struct slice *bytes);
/* Serializes an array of fixed size. Reading copies the bytes. */
void serialize_fixed(struct serializer *s, void *array, size_t size);

/* ---- Arrays ---- */

/* Serializes the number of items in an array as one byte. More than `capacity` is malformed, and is
 * read as 0. */
void serialize_count(struct serializer *s, uint32_t *count, uint32_t capacity);
/* Prepares an array of `count` items, which the caller then serializes one by one. When writing, it
 * returns `items`. When reading, it returns a new zeroed array in the arena.
 *
 * Returns NULL if reading has already failed, or if the input is too short for `count` items.
 * `encoded_min` is the smallest size of an encoded item, in bytes. */
void *serialize_items(struct serializer *s, const void *items, uint32_t count, size_t item_size,
                      size_t encoded_min);
/* Serializes `count` numbers, but not the count itself. An array that was read is never NULL. */
void serialize_u64_array(struct serializer *s, const uint64_t **numbers, uint32_t count);

/* ---- Macros that define a record's encoder and decoder ---- */

/* Casts away `const`, so that a constant record can be written or measured. */
static inline void *serialize_const(const void *record)
{
    return (void *)(uintptr_t)record;
}

/* Defines a function that appends the record. */
#define DEFINE_ENCODER(name, type, describe)                                                       \
    void name(struct encoder *out, const typeof(type) *record)                                     \
    {                                                                                              \
        describe(&(struct serializer){.out = out}, serialize_const(record));                       \
    }

/* Defines a function that reads a record, which must take up all of `content`. It leaves
 * *ret_record untouched on failure. */
#define DEFINE_DECODER(name, type, describe)                                                       \
    int name(struct slice content, typeof(type) *ret_record)                                       \
    {                                                                                              \
        SERIALIZE_READ(content, NULL, type, describe, ret_record);                                 \
    }

/* Defines a decoder like DEFINE_DECODER for a record with arrays, which are put into the arena. */
#define DEFINE_ARENA_DECODER(name, type, describe)                                                 \
    int name(struct slice content, struct arena *arena, typeof(type) *ret_record)                  \
    {                                                                                              \
        SERIALIZE_READ(content, arena, type, describe, ret_record);                                \
    }

/* The body of DEFINE_DECODER and DEFINE_ARENA_DECODER. It returns from the function. */
#define SERIALIZE_READ(content, memory, type, describe, ret_record)                                \
    struct decoder in = decoder_of(content);                                                       \
    struct serializer s = {.in = &in, .arena = (memory)};                                          \
    typeof(type) record = {0};                                                                     \
    describe(&s, &record);                                                                         \
    int rc = serializer_end(&s);                                                                   \
    if (rc == 0)                                                                                   \
        *(ret_record) = record;                                                                    \
    return rc

#endif
