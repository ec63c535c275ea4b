/* Removes the damage, and runs the steps that derive what is missing. */
#include "storage/repair_internal.h"

#include "base/logger.h"
#include "storage/meta.h"
#include "storage/state_hash.h"

/* Trying each bit takes time by the square of the size: a second for this one. */
enum { CORRECTED_BYTES_MAX = 32 * 1024 };

/* ---- For the steps ---- */

int repair_each(struct repair *repair, enum database database, repair_visit *visit)
{
    struct encoder content = {0};
    struct key key = {0};
    int rc = 0;
    while (rc == 0) {
        struct cursor cursor = {0};
        rc = cursor_open_at(repair->transaction, database, key_slice(&key), &cursor, repair->error);
        if (rc == 0) {
            key = key_of_slice(cursor.key);
            content.length = 0;
            encoder_bytes(&content, cursor.content);
        }
        cursor_close(&cursor);
        if (rc == ERR_END) {
            encoder_close(&content);
            return 0;
        }
        if (rc == 0)
            rc = visit(repair, key_slice(&key), encoder_slice(&content));
        if (rc != 0 && repair->error->code == 0)
            rc = record_error(repair->error, ERR_CORRUPT, database, key_slice(&key));
        arena_close(&repair->store->arena);
        key_u8(&key, 0);
    }
    encoder_close(&content);
    return rc;
}

bool repair_has(struct repair *repair, enum database database, struct key key)
{
    struct slice content;
    return record_get(repair->transaction, database, key_slice(&key), &content, NULL) == 0;
}

int repair_add(struct repair *repair, enum database database, struct key key, struct slice content)
{
    return repair_has(repair, database, key)
               ? 0
               : record_insert(repair->transaction, database, key_slice(&key), content,
                               repair->error);
}

/* ---- Damaged records ---- */

/* Finds the one bit that keeps a record from matching its checksum, and flips it. `bytes` has the
 * key, the content and the checksum. */
static bool correct(enum database database, uint8_t *bytes, size_t key_length, size_t length)
{
    if (length < key_length + RECORD_CHECK_SIZE || length > CORRECTED_BYTES_MAX)
        return false;
    struct slice key = slice_of(bytes, key_length);
    struct slice content = slice_of(bytes + key_length, length - key_length - RECORD_CHECK_SIZE);
    for (size_t bit = 0; bit < length * 8; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (state_hash_term((uint8_t)database, key, content).low ==
            get_u64(content.data + content.length))
            return true;
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return false;
}

struct sweep {
    uint64_t taken; /* Records that were taken out. */
    uint64_t left;
    struct state_hash hash; /* Of those that were left. */
    /* Those to put back, each as lengths of key and value u32, key, value. */
    struct encoder kept;
    uint64_t kept_count;
};

static int take_out(struct repair *repair, struct sweep *sweep, struct cursor *cursor)
{
    struct encoder *kept = &sweep->kept;
    size_t begun = kept->length;
    encoder_u32(kept, (uint32_t)cursor->key.length);
    encoder_u32(kept, (uint32_t)cursor_value(cursor).length);
    size_t at = kept->length;
    encoder_bytes(kept, cursor->key);
    encoder_bytes(kept, cursor_value(cursor));
    sweep->taken++;
    if (!cursor->damaged ||
        correct(cursor->database, kept->data + at, cursor->key.length, kept->length - at)) {
        repair->corrected += cursor->damaged;
        sweep->kept_count++;
    } else {
        repair->deleted[cursor->database]++;
        kept->length = begun;
    }
    return cursor_delete(cursor, repair->error);
}

/* A damaged key may have misled later writes, so records that are out of order are taken out, too. */
static int sweep_once(struct repair *repair, enum database database, struct sweep *sweep)
{
    struct cursor cursor = {0};
    struct key last = {0};
    int rc = cursor_open_lenient(repair->transaction, database, slice_of(NULL, 0), &cursor,
                                 repair->error);
    while (rc == 0) {
        if (cursor.damaged || !key_is_after(cursor.key, key_slice(&last))) {
            rc = take_out(repair, sweep, &cursor);
        } else {
            last = key_of_slice(cursor.key);
            state_hash_add(&sweep->hash, cursor.term);
            sweep->left++;
        }
        if (rc == 0)
            rc = cursor_next(&cursor, repair->error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

static int put_back(struct repair *repair, enum database database, const struct sweep *sweep)
{
    struct decoder in = decoder_of(encoder_slice(&sweep->kept));
    int rc = 0;
    for (uint64_t i = 0; rc == 0 && i < sweep->kept_count; i++) {
        uint32_t key_length = decoder_u32(&in);
        uint32_t value_length = decoder_u32(&in);
        struct slice key = decoder_bytes(&in, key_length);
        struct slice value = decoder_bytes(&in, value_length);
        value.length -= RECORD_CHECK_SIZE;
        rc = record_put(repair->transaction, database, key, value, repair->error);
    }
    return rc;
}

/* Adds the database's records to *hash. LMDB trusts the lengths in its pages, so a second sweep
 * verifies that deleting has harmed no other record. */
static int sweep_database(struct repair *repair, enum database database, struct state_hash *hash)
{
    struct sweep first = {0};
    struct sweep second = {0};
    int rc = sweep_once(repair, database, &first);
    if (rc == 0)
        rc = put_back(repair, database, &first);
    if (rc == 0 && first.taken > 0)
        rc = sweep_once(repair, database, &second);
    if (rc == 0 && first.taken > 0 && (second.taken > 0 || second.left < first.left))
        rc = error_set(repair->error, ERR_CORRUPT, "database %s has a damaged page",
                       database_name(database));
    if (database_replicated(database))
        state_hash_add(hash, first.taken > 0 ? second.hash : first.hash);
    encoder_close(&first.kept);
    encoder_close(&second.kept);
    return rc;
}

static int sweep_all(struct repair *repair)
{
    struct state_hash hash = {0};
    for (int i = 0; i < DATABASE_COUNT; i++) {
        int rc = sweep_database(repair, (enum database)i, &hash);
        if (rc != 0)
            return rc;
        if (!damage_is_repairable((enum database)i) && repair->deleted[i] > 0)
            return error_set(repair->error, ERR_CORRUPT,
                             "database %s: the checksum does not match, and no other record tells "
                             "what it held",
                             database_name((enum database)i));
    }
    repair->transaction->hash = hash;
    return 0;
}

/* ---- Idempotency keys ---- */

static int index_request(struct repair *repair, struct slice key, struct slice content)
{
    struct idempotency_row row;
    int rc = idempotency_row_decode(content, &row);
    return rc != 0 ? rc
                   : repair_add(repair, DATABASE_IDEMPOTENCY_TIME,
                                key_of_idempotency_time(row.until_ms, key), slice_of(NULL, 0));
}

/* The time of a lost key would end a new one early. */
static int check_request(struct repair *repair, struct slice key, struct slice content)
{
    struct slice request;
    uint64_t until_ms;
    (void)content;
    int rc = key_read_idempotency_time(key, &until_ms, &request);
    return rc != 0 || repair_has(repair, DATABASE_IDEMPOTENCY, key_of_slice(request))
               ? rc
               : record_delete(repair->transaction, DATABASE_IDEMPOTENCY_TIME, key, repair->error);
}

/* ---- All steps ---- */

static int run_steps(struct repair *repair)
{
    struct store *store = repair->store;
    struct error *error = repair->error;
    int rc = machine_begin(store, error);
    if (rc == 0)
        rc = sweep_all(repair);
    if (rc == 0)
        rc = meta_get_level(repair->transaction, &store->level, error);
    if (rc == 0)
        rc = meta_get_applied(store, error);
    if (rc == 0)
        rc = record_get_global(repair->transaction, &store->global, error);
    store->settlements.latest_ms = store->global.clock_ms;
    if (rc == 0)
        rc = repair_owners(repair);
    if (rc == 0)
        rc = machine_load(store, error);
    if (rc == 0)
        rc = repair_messages(repair);
    if (rc == 0)
        rc = repair_deliveries(repair);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_IDEMPOTENCY, index_request);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_IDEMPOTENCY_TIME, check_request);
    if (rc == 0)
        rc = machine_flush(store, error);
    if (rc == 0)
        rc = store_commit(store, error);
    return rc == 0 ? environment_sync(store->environment, error) : rc;
}

int store_repair(const char *directory, const struct store_options *options,
                 struct repair_report *ret_report, struct error *error)
{
    struct error failure = {0};
    struct store *store = NULL;
    int rc = machine_open(directory, options, &store, &failure);
    struct repair repair = {.store = store, .transaction = &store->transaction, .error = &failure};
    if (rc == 0)
        rc = run_steps(&repair);
    store_close(store);
    if (rc != 0)
        return error_set(error, rc, "repair the store in %s: %s", directory, failure.text);
    *ret_report = (struct repair_report){.corrected = repair.corrected};
    for (int i = 0; i < DATABASE_COUNT; i++) {
        ret_report->deleted += repair.deleted[i];
        if (repair.deleted[i] > 0)
            LOG_WARN("store", "damaged records were deleted",
                     FIELD_TEXT("database", database_name((enum database)i)),
                     FIELD_U64("records", repair.deleted[i]));
    }
    return 0;
}
