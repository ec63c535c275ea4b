#include "storage/copy/copy_reader.h"

#include "base/bounds.h"
#include "base/memory.h"
#include "storage/db/record.h"
#include "storage/db/state_hash.h"

#include <stdlib.h>

void copy_reader_open(struct copy_reader *reader, copy_record record, void *context)
{
    *reader = (struct copy_reader){.record = record, .context = context};
    reader->bytes = memory_new(COPY_FRAME_HEADER_SIZE + COPY_PAYLOAD_MAX);
}

void copy_reader_close(struct copy_reader *reader)
{
    if (reader->inner != NULL)
        copy_reader_close(reader->inner);
    free(reader->inner);
    free(reader->bytes);
    free(reader->head_bytes);
    encoder_close(&reader->rest);
    *reader = (struct copy_reader){0};
}

/* ---- Records ---- */

static int malformed(struct error *error)
{
    return error_set(error, ERR_CORRUPT, "a record in it is malformed");
}

static int key_compare(struct slice a, struct slice b)
{
    size_t common = a.length < b.length ? a.length : b.length;
    int order = memcmp(a.data, b.data, common);
    if (order != 0)
        return order;
    return a.length < b.length ? -1 : a.length > b.length;
}

/* Also refuses a record that comes twice. */
static int check_order(struct copy_reader *reader, struct slice key, struct error *error)
{
    struct key *last = &reader->last_key;
    if (last->length > 0 && key_compare(key_slice(last), key) >= 0)
        return error_set(error, ERR_CORRUPT, "its records are not in order");
    memcpy(last->bytes, key.data, key.length);
    last->length = key.length;
    return 0;
}

static int take_record(struct copy_reader *reader, enum database database, struct slice key,
                       struct slice value, struct error *error)
{
    struct slice content = slice_of(value.data, value.length - RECORD_CHECK_SIZE);
    struct state_hash term = state_hash_term((uint8_t)database, key, content);
    if (get_u64(value.data + content.length) != term.low)
        return error_set(error, ERR_CORRUPT,
                         "the checksum of a record of database %s does not match",
                         database_name(database));
    if (database_replicated(database))
        state_hash_add(&reader->hash, term);
    return reader->inner != NULL ? 0 : reader->record(reader->context, database, key, value, error);
}

/* Removes the first record from the input. Errors: ERR_END if it is incomplete. */
static int next_record(struct copy_reader *reader, uint8_t database, struct slice *input,
                       struct error *error)
{
    if (input->length < COPY_RECORD_HEADER_SIZE)
        return ERR_END;
    size_t key_length = get_u16(input->data);
    size_t value_length = get_u32(input->data + 2);
    if (key_length == 0 || key_length > KEY_SIZE_MAX || value_length < RECORD_CHECK_SIZE ||
        value_length > BOUND_RECORD_BYTES)
        return malformed(error);
    size_t length = COPY_RECORD_HEADER_SIZE + key_length + value_length;
    if (input->length < length)
        return ERR_END;
    struct slice key = slice_of(input->data + COPY_RECORD_HEADER_SIZE, key_length);
    struct slice value = slice_of(key.data + key_length, value_length);
    *input = slice_of(input->data + length, input->length - length);
    reader->records++;
    int rc = check_order(reader, key, error);
    if (rc == 0 && database == COPY_WRAPPED_DATABASE && reader->inner != NULL)
        return copy_reader_take(reader->inner, value, error);
    if (rc != 0 || database >= DATABASE_COUNT)
        return rc;
    return take_record(reader, (enum database)database, key, value, error);
}

static int take_records(struct copy_reader *reader, uint8_t database, struct slice payload,
                        struct error *error)
{
    struct encoder *rest = &reader->rest;
    struct slice input = payload;
    bool gathered = rest->length > 0;
    int rc;
    if (gathered) {
        encoder_bytes(rest, payload);
        input = encoder_slice(rest);
    }
    do
        rc = next_record(reader, database, &input, error);
    while (rc == 0);
    if (rc != ERR_END)
        return rc;
    if (gathered) {
        memmove(rest->data, input.data, input.length);
        rest->length = input.length;
    } else {
        encoder_bytes(rest, input);
    }
    return 0;
}

static int records_frame(struct copy_reader *reader, const struct copy_frame *frame,
                         struct slice payload, struct error *error)
{
    bool derived = frame->flags == COPY_FRAME_DERIVED;
    uint8_t database = frame->database;
    if ((!derived && frame->flags != 0) || (!derived && database >= DATABASE_COUNT))
        return error_set(error, ERR_VERSION, "it has records that this version does not know");
    if (database < reader->rest_database || database == DATABASE_META ||
        (database != reader->rest_database && reader->rest.length > 0) ||
        (database < DATABASE_COUNT && derived == database_replicated((enum database)database)))
        return malformed(error);
    if (database != reader->rest_database)
        reader->last_key.length = 0;
    reader->rest_database = database;
    return take_records(reader, database, payload, error);
}

/* ---- Frames ---- */

static int head_frame(struct copy_reader *reader, struct slice payload, struct error *error)
{
    reader->head_bytes = memory_new(payload.length + 1);
    memcpy(reader->head_bytes, payload.data, payload.length);
    int rc = copy_head_decode(slice_of(reader->head_bytes, payload.length), &reader->head, error);
    if (rc != 0 || !slice_is(reader->head.origin, COPY_WRAPPER_ORIGIN))
        return rc;
    if (reader->is_inner)
        return malformed(error);
    reader->inner = memory_new(sizeof *reader->inner);
    copy_reader_open(reader->inner, reader->record, reader->context);
    reader->inner->is_inner = true;
    return 0;
}

static int end_frame(struct copy_reader *reader, struct slice payload, struct error *error)
{
    struct decoder in = decoder_of(payload);
    uint64_t records = decoder_u64(&in);
    reader->salvaged = decoder_left(&in) > 0;
    if (reader->salvaged) {
        reader->salvage.unreadable = decoder_u64(&in);
        reader->salvage.hash.low = decoder_u64(&in);
        reader->salvage.hash.high = decoder_u64(&in);
        reader->head.hash = reader->salvage.hash;
    }
    if (!decoder_done(&in) || reader->rest.length > 0 ||
        (reader->inner != NULL && !reader->inner->ended))
        return malformed(error);
    if (records != reader->records)
        return error_set(error, ERR_CORRUPT, "it has %llu records instead of %llu",
                         (unsigned long long)reader->records, (unsigned long long)records);
    if (!state_hash_equal(reader->hash, reader->head.hash))
        return error_set(error, ERR_CORRUPT, "its records do not add up to its state hash");
    reader->ended = true;
    return 0;
}

static int take_frame(struct copy_reader *reader, struct error *error)
{
    struct copy_frame frame;
    (void)copy_frame_decode(reader->bytes, &frame);
    struct slice payload = slice_of(reader->bytes + COPY_FRAME_HEADER_SIZE, frame.length);
    bool first = reader->number == 0;
    if (!copy_frame_is_valid(reader->bytes, reader->number++, payload))
        return error_set(error, ERR_CORRUPT, "the checksum of frame %llu does not match",
                         (unsigned long long)reader->number);
    if (first != (frame.kind == COPY_FRAME_HEAD))
        return malformed(error);
    switch (frame.kind) {
    case COPY_FRAME_HEAD:
        return head_frame(reader, payload, error);
    case COPY_FRAME_RECORDS:
        return records_frame(reader, &frame, payload, error);
    case COPY_FRAME_END:
        return end_frame(reader, payload, error);
    }
    return error_set(error, ERR_VERSION, "it has frames that this version does not know");
}

/* Finds how many bytes the next magic, frame header or frame needs. */
static int bytes_wanted(const struct copy_reader *reader, size_t *ret_wanted, struct error *error)
{
    struct copy_frame frame;
    *ret_wanted = reader->begun ? COPY_FRAME_HEADER_SIZE : COPY_MAGIC_SIZE;
    if (!reader->begun || reader->length < COPY_FRAME_HEADER_SIZE)
        return 0;
    if (copy_frame_decode(reader->bytes, &frame) != 0)
        return error_set(error, ERR_CORRUPT, "the length of frame %llu is impossible",
                         (unsigned long long)reader->number + 1);
    *ret_wanted += frame.length;
    return 0;
}

static int take_magic(struct copy_reader *reader, struct error *error)
{
    reader->begun = true;
    if (memcmp(reader->bytes, COPY_MAGIC, COPY_MAGIC_SIZE) == 0)
        return 0;
    return error_set(error, ERR_CORRUPT, "it is not a copy of Postoffice's state");
}

int copy_reader_take(struct copy_reader *reader, struct slice bytes, struct error *error)
{
    size_t wanted;
    int rc = 0;
    while (rc == 0 && bytes.length > 0) {
        if (reader->ended)
            return error_set(error, ERR_CORRUPT, "bytes follow its end");
        rc = bytes_wanted(reader, &wanted, error);
        if (rc != 0)
            return rc;
        size_t missing = wanted - reader->length;
        size_t part = missing < bytes.length ? missing : bytes.length;
        memcpy(reader->bytes + reader->length, bytes.data, part);
        reader->length += part;
        bytes = slice_of(bytes.data + part, bytes.length - part);
        if (reader->length < wanted)
            break;
        /* A frame's header says how many more bytes belong to it. */
        bool begun = reader->begun;
        if (begun && (rc = bytes_wanted(reader, &wanted, error)) == 0 && reader->length < wanted)
            continue;
        if (rc == 0)
            rc = begun ? take_frame(reader, error) : take_magic(reader, error);
        reader->length = 0;
    }
    return rc;
}
