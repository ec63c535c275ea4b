#include "storage/tables/idempotency_index.h"

#include "base/memory.h"
#include "base/serialize.h"
#include "storage/db/read_ahead.h"

#include <stdlib.h>
#include <xxhash.h>

#define STATE_KEY "state"

enum {
    TAG_BITS = 16,
    BUCKET_SHIFT = 14, /* A bucket fits a page up to 100 million keys. */
    GROUP_SHIFT = 24,
    STORED_HINT_SIZE = sizeof(uint64_t),
    FILTER_BYTES = 1024,
    KEPT_CAPACITY = 4096, /* A larger group, of an index that was rebuilt, is freed. */
};

static uint32_t hash_of(const struct idempotency_index *index, struct slice key)
{
    return (uint32_t)XXH3_64bits_withSeed(key.data, key.length, index->seed);
}

static struct key key_of_bucket(uint32_t hash)
{
    return key_of_u32(hash >> BUCKET_SHIFT);
}

static void state_serialize(struct serializer *s, struct idempotency_index *index)
{
    serialize_u64(s, &index->seed);
    serialize_u8(s, &index->next_group);
    for (int i = 0; i < HINT_GROUPS; i++)
        serialize_u64(s, &index->groups[i].mark_ms);
}
static DEFINE_ENCODER(state_encode, struct idempotency_index, state_serialize)
static DEFINE_DECODER(state_decode, struct idempotency_index, state_serialize)

/* ---- Hints in memory ---- */

static void filter_add(struct hint_group *group, uint32_t hash)
{
    if (group->filter == NULL)
        group->filter = memory_new_zeroed(1, FILTER_BYTES);
    group->filter[hash / 8 % FILTER_BYTES] |= (uint8_t)(1u << hash % 8);
}

/* Returns how many of the group's hints must be compared with this hash: all or none. */
static size_t candidates(const struct hint_group *group, uint32_t hash)
{
    bool may_have =
        group->count > 0 && (group->filter[hash / 8 % FILTER_BYTES] >> hash % 8 & 1) != 0;
    return may_have ? group->count : 0;
}

static void hint_add(struct idempotency_index *index, struct hint hint)
{
    struct hint_group *group = &index->groups[hint.hash >> GROUP_SHIFT];
    group->hints = memory_grow(group->hints, &group->capacity, group->count, sizeof hint);
    group->hints[group->count++] = hint;
    filter_add(group, hint.hash);
    index->waiting++;
}

void idempotency_index_add(struct idempotency_index *index, struct slice key, uint64_t until_ms)
{
    const struct hint hint = {hash_of(index, key), until_ms};
    struct hint_group *group = &index->groups[hint.hash >> GROUP_SHIFT];
    hint_add(index, hint);
    index->uncommitted++;
    if (until_ms == 0)
        return;
    index->latest_ms = until_ms;
    if (until_ms < group->mark_ms) { /* A restore has set the clock back. */
        group->mark_ms = until_ms;
        index->state_changed = true;
    }
}

bool idempotency_index_may_be_recent(const struct idempotency_index *index, struct slice key)
{
    uint32_t hash = hash_of(index, key);
    const struct hint_group *group = &index->groups[hash >> GROUP_SHIFT];
    for (size_t i = 0, count = candidates(group, hash); i < count; i++)
        if (group->hints[i].hash == hash)
            return true;
    return false;
}

void idempotency_index_close(struct idempotency_index *index)
{
    for (int i = 0; i < HINT_GROUPS; i++) {
        free(index->groups[i].hints);
        free(index->groups[i].filter);
    }
    *index = (struct idempotency_index){0};
}

/* ---- Loading ---- */

static uint64_t lowest_mark_ms(const struct idempotency_index *index)
{
    uint64_t lowest = UINT64_MAX;
    for (int i = 0; i < HINT_GROUPS; i++)
        if (index->groups[i].mark_ms < lowest)
            lowest = index->groups[i].mark_ms;
    return lowest;
}

/* Reads from the newest key back, so that it can end at those of `idem`, which are the oldest. */
static int load_hints(struct idempotency_index *index, struct transaction *transaction,
                      struct error *error)
{
    struct key end = key_of_u64(HINT_UNTIL_MS_END);
    struct cursor cursor = {0};
    uint64_t from_ms = lowest_mark_ms(index);
    int rc = cursor_open(transaction, DATABASE_IDEMPOTENCY_TIME, &cursor, error);
    cursor.lenient = true;
    if (rc == 0)
        rc = cursor_seek_back(&cursor, key_slice(&end), error);
    for (; rc == 0; rc = cursor_previous(&cursor, error)) {
        struct slice key;
        struct hint hint = {0};
        if (key_read_idempotency_time(cursor.key, &hint.until_ms, &key) != 0)
            continue;
        if (!cursor.damaged && hint.until_ms < from_ms)
            break;
        if (!cursor.damaged && cursor.content.length == 0) {
            from_ms = hint.until_ms;
            continue;
        }
        if (index->latest_ms == 0)
            index->latest_ms = hint.until_ms;
        hint.hash = hash_of(index, key);
        if (hint.until_ms >= index->groups[hint.hash >> GROUP_SHIFT].mark_ms)
            hint_add(index, hint);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

int idempotency_index_load(struct idempotency_index *index, struct transaction *transaction,
                           uint64_t seed, struct error *error)
{
    struct slice state;
    if (index->loaded)
        return 0;
    /* Without a state all hints are made again, and the stored ones are without rows. */
    int rc =
        record_get(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(STATE_KEY), &state, NULL);
    if (rc != 0 || state_decode(state, index) != 0)
        *index = (struct idempotency_index){.seed = seed};
    rc = load_hints(index, transaction, error);
    index->loaded = rc == 0 || record_is_lost(transaction, rc);
    if (index->loaded)
        return 0;
    idempotency_index_close(index);
    return rc;
}

/* ---- Finding ---- */

static int row_get(struct transaction *transaction, enum database database, struct slice key,
                   struct idempotency_row *ret_row, struct error *error)
{
    struct slice content;
    int rc = record_get(transaction, database, key, &content, error);
    if (rc == ERR_CORRUPT && record_is_lost(transaction, rc))
        return 0;
    if (rc != 0)
        return rc;
    if (database == DATABASE_IDEMPOTENCY_TIME && content.length == 0)
        return ERR_NOT_FOUND;
    rc = idempotency_row_decode(content, ret_row);
    return rc == 0 ? 0 : record_error(error, rc, database, key);
}

/* Replaces *row if the hint leads to a later one. */
static int follow(struct transaction *transaction, struct slice key, uint64_t until_ms,
                  struct idempotency_row *row, struct error *error)
{
    if (until_ms <= row->until_ms)
        return 0;
    struct key time_key = key_of_idempotency_time(until_ms, key);
    int rc = row_get(transaction, DATABASE_IDEMPOTENCY_TIME, key_slice(&time_key), row, error);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

void idempotency_index_read_ahead(const struct idempotency_index *index,
                                  const struct transaction *transaction, struct slice key)
{
    struct key bucket = key_of_bucket(hash_of(index, key));
    read_ahead_key(transaction, DATABASE_IDEMPOTENCY_HASH, key_slice(&bucket));
}

int idempotency_index_find(const struct idempotency_index *index, struct transaction *transaction,
                           struct slice key, struct idempotency_row *ret_row, struct error *error)
{
    uint32_t hash = hash_of(index, key);
    const struct hint_group *group = &index->groups[hash >> GROUP_SHIFT];
    struct key bucket = key_of_bucket(hash);
    struct slice stored = {0};
    *ret_row = (struct idempotency_row){0};
    int rc = record_get(transaction, DATABASE_IDEMPOTENCY_HASH, key_slice(&bucket), &stored, error);
    if (rc == ERR_NOT_FOUND || record_is_lost(transaction, rc))
        rc = 0;
    for (size_t i = 0, count = candidates(group, hash); rc == 0 && i < count; i++)
        if (group->hints[i].hash == hash)
            rc = follow(transaction, key, group->hints[i].until_ms, ret_row, error);
    for (size_t at = 0; rc == 0 && at + STORED_HINT_SIZE <= stored.length; at += STORED_HINT_SIZE) {
        uint64_t hint = get_u64(stored.data + at);
        if ((uint16_t)hint == (uint16_t)hash)
            rc = follow(transaction, key, hint >> TAG_BITS, ret_row, error);
    }
    if (rc != 0 || ret_row->until_ms != 0)
        return rc;
    return row_get(transaction, DATABASE_IDEMPOTENCY, key, ret_row, error);
}

/* ---- Writing ---- */

struct flush {
    struct transaction *transaction;
    struct encoder *scratch;
    struct error *error;
    uint64_t oldest_ms; /* Earlier hints have no row. */
};

static uint64_t oldest_ms(struct transaction *transaction)
{
    struct cursor cursor = {0};
    struct slice key;
    uint64_t until_ms = 1;
    if (cursor_open_at(transaction, DATABASE_IDEMPOTENCY_TIME, slice_of(NULL, 0), &cursor, NULL) ==
        0)
        (void)key_read_idempotency_time(cursor.key, &until_ms, &key);
    cursor_close(&cursor);
    return until_ms;
}

static int bucket_write(const struct flush *flush, struct cursor *cursor, const struct hint *hints,
                        size_t count)
{
    struct key key = key_of_bucket(hints->hash);
    struct encoder *out = flush->scratch;
    out->length = 0;
    for (size_t i = 0; i < count; i++)
        if (hints[i].until_ms >= flush->oldest_ms)
            encoder_u64(out, hints[i].until_ms << TAG_BITS | (uint16_t)hints[i].hash);
    if (out->length == 0)
        return 0;
    int rc = cursor_seek_back(cursor, key_slice(&key), flush->error);
    bool exists = rc == 0 && slice_equal(cursor->key, key_slice(&key));
    /* A damaged bucket stays so. Written anew, it would say that the lost keys are new. */
    if (rc == ERR_CORRUPT || (exists && cursor->damaged))
        return 0;
    if (rc != 0 && rc != ERR_END)
        return rc;
    struct slice stored = exists ? cursor->content : slice_of(NULL, 0);
    for (size_t at = 0; at + STORED_HINT_SIZE <= stored.length; at += STORED_HINT_SIZE)
        if (get_u64(stored.data + at) >> TAG_BITS >= flush->oldest_ms)
            encoder_u64(out, get_u64(stored.data + at));
    return cursor_put(cursor, key_slice(&key), encoder_slice(out), exists, flush->error);
}

static int by_hash(const void *a, const void *b)
{
    const struct hint *left = a;
    const struct hint *right = b;
    return left->hash < right->hash ? -1 : left->hash > right->hash;
}

static int group_write(const struct flush *flush, struct hint_group *group)
{
    struct hint *hints = group->hints;
    struct cursor cursor;
    int rc = cursor_open(flush->transaction, DATABASE_IDEMPOTENCY_HASH, &cursor, flush->error);
    cursor.lenient = true;
    if (group->count > 1)
        qsort(hints, group->count, sizeof *hints, by_hash);
    for (size_t begin = 0, end = 0; rc == 0 && begin < group->count; begin = end) {
        while (end < group->count &&
               hints[end].hash >> BUCKET_SHIFT == hints[begin].hash >> BUCKET_SHIFT)
            end++;
        rc = bucket_write(flush, &cursor, hints + begin, end - begin);
    }
    cursor_close(&cursor);
    group->written = group->count;
    return rc;
}

int idempotency_index_flush(struct idempotency_index *index, struct transaction *transaction,
                            size_t waiting_max, struct encoder *scratch, struct error *error)
{
    const struct flush flush = {transaction, scratch, error,
                                index->waiting > waiting_max ? oldest_ms(transaction) : 0};
    int rc = 0;
    index->committing = index->uncommitted;
    while (rc == 0 && index->waiting > waiting_max) {
        struct hint_group *group = &index->groups[index->next_group++];
        rc = group_write(&flush, group);
        index->waiting -= group->count;
        if (index->latest_ms != 0) {
            group->mark_ms = index->latest_ms;
            index->state_changed = true;
        }
    }
    if (rc != 0 || !index->state_changed)
        return rc;
    index->state_changed = false;
    scratch->length = 0;
    state_encode(scratch, index);
    return record_put(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(STATE_KEY),
                      encoder_slice(scratch), error);
}

void idempotency_index_committed(struct idempotency_index *index)
{
    index->uncommitted -= index->committing;
    index->committing = 0;
    for (struct hint_group *group = index->groups; group < index->groups + HINT_GROUPS; group++) {
        if (group->written == 0)
            continue;
        group->count -= group->written;
        memmove(group->hints, group->hints + group->written, group->count * sizeof *group->hints);
        group->written = 0;
        free(group->filter);
        group->filter = NULL;
        for (size_t i = 0; i < group->count; i++)
            filter_add(group, group->hints[i].hash);
        if (group->count == 0 && group->capacity > KEPT_CAPACITY) {
            free(group->hints);
            *group = (struct hint_group){.mark_ms = group->mark_ms};
        }
    }
}
