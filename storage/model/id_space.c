#include "storage/model/id_space.h"

#include "base/serialize.h"

#include <xxhash.h>

enum { RANGE_BYTES = 16 };

struct id_spaces id_spaces_one(uint64_t space)
{
    return (struct id_spaces){.count = space != 0, .ranges = {{.first_id = 1, .space = space}}};
}

uint64_t id_space_of(const struct id_spaces *spaces, uint64_t id)
{
    uint64_t space = 0;
    for (uint32_t i = 0; i < spaces->count && spaces->ranges[i].first_id <= id; i++)
        space = spaces->ranges[i].space;
    return space;
}

/* Each part is hashed alone: a seed would cost XXH3 a table for each long one. */
struct id_source id_source_of(const struct message *message)
{
    const struct slice parts[] = {message->key, message->attributes, message->payload};
    uint8_t hashes[3][sizeof(uint64_t)];
    for (size_t i = 0; i < 3; i++)
        put_u64(hashes[i], XXH3_64bits(parts[i].data, parts[i].length));
    return (struct id_source){message->id, message->received_ms,
                              XXH3_64bits(hashes, sizeof hashes)};
}

uint64_t id_space_hashed(uint64_t space, struct id_source source)
{
    uint8_t numbers[3][sizeof(uint64_t)];
    put_u64(numbers[0], source.id);
    put_u64(numbers[1], source.received_ms);
    put_u64(numbers[2], source.content);
    return (space ^ XXH3_64bits(numbers, sizeof numbers)) | 1;
}

uint64_t id_space_public(const struct id_spaces *spaces, struct id_source source)
{
    uint64_t space = id_space_of(spaces, source.id);
    return id_is_hashed(spaces, source.id) ? id_space_hashed(space, source) : space;
}

/* Drops the oldest ranges, as long as the next one covers all stored messages. */
static void forget(struct id_spaces *spaces, uint64_t oldest_id)
{
    while (spaces->count > 1 && spaces->ranges[1].first_id <= oldest_id) {
        spaces->count--;
        memmove(&spaces->ranges[0], &spaces->ranges[1], spaces->count * sizeof spaces->ranges[0]);
        spaces->ranges[0].first_id = 1;
    }
}

bool id_spaces_add(struct id_spaces *spaces, uint64_t first_id, uint64_t space, uint64_t oldest_id)
{
    forget(spaces, oldest_id);
    /* Nothing was published since the last restore. */
    if (spaces->count > 0 && spaces->ranges[spaces->count - 1].first_id == first_id)
        spaces->count--;
    if (spaces->count == BOUND_ID_SPACES)
        return false;
    spaces->ranges[spaces->count++] = (struct id_range){.first_id = first_id, .space = space};
    return true;
}

static void id_spaces_serialize(struct serializer *s, struct id_spaces *spaces)
{
    if (s->in != NULL)
        serialize_check_known(s, decoder_left(s->in) / RANGE_BYTES <= BOUND_ID_SPACES);
    for (uint32_t i = 0; i < BOUND_ID_SPACES && serialize_has_more(s, i < spaces->count); i++) {
        struct id_range *range = &spaces->ranges[i];
        serialize_u64(s, &range->first_id);
        serialize_u64(s, &range->space);
        serialize_check(s, range->space != 0 && (i == 0 || range->first_id > range[-1].first_id));
        if (s->in != NULL)
            spaces->count++;
    }
    serialize_check(s, spaces->ranges[0].first_id == 1);
}
DEFINE_ENCODER(id_spaces_encode, struct id_spaces, id_spaces_serialize)
DEFINE_DECODER(id_spaces_decode, struct id_spaces, id_spaces_serialize)
