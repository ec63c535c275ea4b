#include "storage/tables/tombstone.h"

#include <sys/param.h>

enum { BLOCK_IDS = 128, HASH_SIZE = sizeof(uint64_t) };

struct tombstone tombstone_of(uint64_t id, const struct message *message)
{
    struct id_source source = id_source_of(message);
    struct provenance from;
    if (message_provenance(message, &from)) {
        source.id = from.id;
        source.received_ms = from.received_ms;
    }
    return (struct tombstone){id, id_space_hashed(id << 1, source)}; /* It sets the lowest bit. */
}

static struct key key_of_cause(uint32_t topic_id, enum tombstone_cause cause)
{
    struct key key = key_of_u32(topic_id);
    key_u8(&key, (uint8_t)cause);
    return key;
}

static struct key key_of_block(struct key prefix, uint64_t id)
{
    key_u64(&prefix, id / BLOCK_IDS);
    return prefix;
}

/* A row that is missing or lost is empty. */
static int get_row(struct transaction *transaction, struct key key, struct slice *ret_row,
                   struct error *error)
{
    int rc = record_get(transaction, DATABASE_TOMBSTONE, key_slice(&key), ret_row, error);
    if (rc != 0)
        *ret_row = slice_of(NULL, 0);
    return rc == ERR_NOT_FOUND || record_is_lost(transaction, rc) ? 0 : rc;
}

static int drop_oldest(struct transaction *transaction, struct key prefix, uint64_t *count,
                       struct error *error)
{
    const struct key first = key_of_block(prefix, 0);
    struct cursor cursor = {0};
    int rc =
        cursor_open_lenient(transaction, DATABASE_TOMBSTONE, key_slice(&first), &cursor, error);
    while (rc == 0 && *count > BOUND_TOMBSTONES && cursor_within(&cursor, key_slice(&prefix))) {
        *count -= MIN(*count, cursor.content.length / HASH_SIZE);
        rc = cursor_delete(&cursor, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    if (*count > BOUND_TOMBSTONES) /* The rest was lost to damage. */
        *count = 0;
    return rc == ERR_END ? 0 : rc;
}

static int count_added(struct transaction *transaction, struct key prefix, uint64_t count,
                       struct error *error)
{
    struct slice row;
    uint8_t number[sizeof count];
    int rc = get_row(transaction, prefix, &row, error);
    if (row.length == sizeof number)
        count += get_u64(row.data);
    if (rc == 0 && count > BOUND_TOMBSTONES)
        rc = drop_oldest(transaction, prefix, &count, error);
    put_u64(number, count);
    return rc != 0 ? rc
                   : record_put(transaction, DATABASE_TOMBSTONE, key_slice(&prefix),
                                slice_of(number, sizeof number), error);
}

int tombstones_add(struct transaction *transaction, struct encoder *scratch, uint32_t topic_id,
                   enum tombstone_cause cause, const struct tombstone *all, uint32_t count,
                   struct error *error)
{
    const struct key prefix = key_of_cause(topic_id, cause);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < count;) {
        const struct key key = key_of_block(prefix, all[i].id);
        struct slice row;
        rc = get_row(transaction, key, &row, error);
        scratch->length = 0;
        encoder_bytes(scratch, row);
        for (uint64_t block = all[i].id / BLOCK_IDS; i < count && all[i].id / BLOCK_IDS == block;
             i++)
            encoder_u64(scratch, all[i].hash);
        if (rc == 0)
            rc = record_put(transaction, DATABASE_TOMBSTONE, key_slice(&key),
                            encoder_slice(scratch), error);
    }
    return rc == 0 ? count_added(transaction, prefix, count, error) : rc;
}

int tombstone_find(struct transaction *transaction, uint32_t topic_id, struct tombstone tombstone,
                   struct error *error)
{
    for (enum tombstone_cause cause = 0; cause < TOMBSTONE_CAUSES; cause++) {
        struct slice row;
        int rc = get_row(transaction, key_of_block(key_of_cause(topic_id, cause), tombstone.id),
                         &row, error);
        if (rc != 0)
            return rc;
        for (size_t at = 0; at + HASH_SIZE <= row.length; at += HASH_SIZE)
            if (get_u64(row.data + at) == tombstone.hash)
                return 0;
    }
    return ERR_NOT_FOUND;
}
