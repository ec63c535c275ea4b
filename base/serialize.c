#include "base/serialize.h"

#include "base/memory.h"

#include <assert.h>

int serializer_result(const struct serializer *s)
{
    if (s->in == NULL || !s->in->failed)
        return 0;
    return s->error != 0 ? s->error : ERR_CORRUPT;
}

int serializer_end(const struct serializer *s)
{
    int rc = serializer_result(s);
    return rc != 0 || s->in == NULL ? rc : decoder_end(s->in);
}

void serialize_fail(struct serializer *s, int error)
{
    if (s->in == NULL || s->in->failed)
        return;
    s->in->failed = true;
    s->error = error;
}

void serialize_bool(struct serializer *s, bool *value)
{
    uint8_t byte = *value;
    serialize_u8(s, &byte);
    serialize_check(s, byte <= 1);
    if (s->in != NULL)
        *value = byte == 1;
}

void serialize_bytes(struct serializer *s, struct slice *bytes, size_t length)
{
    if (s->in != NULL) {
        *bytes = decoder_bytes(s->in, length);
        return;
    }
    assert(bytes->length == length);
    if (s->out != NULL)
        encoder_bytes(s->out, *bytes);
    else
        s->size += length;
}

void serialize_string(struct serializer *s, struct slice *bytes)
{
    if (s->in != NULL)
        *bytes = decoder_string(s->in);
    else if (s->out != NULL)
        encoder_string(s->out, *bytes);
    else
        s->size += sizeof(uint32_t) + bytes->length;
}

void serialize_rest(struct serializer *s, struct slice *bytes)
{
    serialize_bytes(s, bytes, s->in != NULL ? decoder_left(s->in) : bytes->length);
}

void serialize_fixed(struct serializer *s, void *array, size_t size)
{
    struct slice bytes = slice_of(array, size);
    serialize_bytes(s, &bytes, size);
    if (s->in != NULL && bytes.length > 0)
        memcpy(array, bytes.data, size);
}

void serialize_count(struct serializer *s, uint32_t *count, uint32_t capacity)
{
    uint8_t byte = (uint8_t)*count;
    serialize_u8(s, &byte);
    serialize_check(s, byte <= capacity);
    if (s->in != NULL)
        *count = byte <= capacity ? byte : 0;
}

void *serialize_items(struct serializer *s, const void *items, uint32_t count, size_t item_size,
                      size_t encoded_min)
{
    if (s->in == NULL)
        return serialize_const(items);
    serialize_check(s, (uint64_t)count * encoded_min <= decoder_left(s->in));
    if (s->in->failed)
        return NULL;
    void *read = arena_try(s->arena, count * item_size);
    if (read == NULL)
        serialize_fail(s, ERR_NO_MEMORY);
    else
        memset(read, 0, count * item_size);
    return read;
}

void serialize_u64_array(struct serializer *s, const uint64_t **numbers, uint32_t count)
{
    static const uint64_t none[1];
    if (count == 0) {
        if (s->in != NULL)
            *numbers = none;
        return;
    }
    uint64_t *items = serialize_items(s, *numbers, count, sizeof *items, sizeof *items);
    for (uint32_t i = 0; items != NULL && i < count; i++)
        serialize_u64(s, &items[i]);
    if (s->in != NULL)
        *numbers = items;
}
