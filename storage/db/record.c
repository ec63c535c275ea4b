/* Only this file writes, deletes and verifies records. A record's hash is added to the state hash
 * when it is written, and subtracted when it is removed, so that the sum always matches the records.
 * A damaged record is subtracted as it is now, so the sum keeps showing that there was damage. */
#include "storage/db/record.h"

#include "base/bounds.h"
#include "base/hex.h"
#include "storage/db/deferred.h"
#include "storage/db/pages.h"
#include "storage/db/read_ahead.h"
#include "storage/db/state_hash.h"

#include <assert.h>
#include <lmdb.h>
#include <stdio.h>

static MDB_val val_of(struct slice bytes)
{
    return (MDB_val){.mv_size = bytes.length, .mv_data = (void *)bytes.data};
}

static struct slice slice_of_val(MDB_val val)
{
    return slice_of(val.mv_data, val.mv_size);
}

/* ---- Error messages ---- */

enum { KEY_SHOWN_BYTES = 48 };

static int name_record(struct error *error, int code, enum database database, struct slice key,
                       const char *what)
{
    char hex[2 * KEY_SHOWN_BYTES + 1];
    hex_encode(hex, key.data, key.length < KEY_SHOWN_BYTES ? key.length : KEY_SHOWN_BYTES);
    return error_set(error, code, "database %s, key %s: %s", database_name(database), hex, what);
}

int record_error(struct error *error, int code, enum database database, struct slice key)
{
    return name_record(error, code, database, key,
                       code == ERR_VERSION ? "written by a newer version"
                                           : "the record is malformed");
}

static int lmdb_error(struct transaction *transaction, struct error *error, int rc,
                      enum database database, struct slice key)
{
    struct error found = {0};
    char words[80];
    snprintf(words, sizeof words, "database %s", database_name(database));
    if (rc == MDB_KEYEXIST)
        return name_record(error, ERR_CORRUPT, database, key, "the key exists already");
    if (environment_error(&found, rc, words) == ERR_CORRUPT) {
        damage_note(transaction->damage, &found);
        atomic_store(&transaction->damage->in_pages, true);
        atomic_store(&transaction->damage->urgent, true);
    }
    return environment_error(error, rc, words);
}

/* ---- Checks ---- */

static int checksum_error(struct error *error, enum database database, struct slice key)
{
    return name_record(error, ERR_CORRUPT, database, key, "the checksum does not match");
}

static void note_urgency(struct transaction *transaction, enum database database)
{
    if (damage_is_repairable(database) && !damage_is_in_message(database))
        atomic_store(&transaction->damage->urgent, true);
}

/* Splits a value into content and check. Returns whether they match, and notes the damage if not. */
static bool verify(struct transaction *transaction, enum database database, struct slice key,
                   MDB_val value, struct slice *ret_content, struct state_hash *ret_term)
{
    read_ahead(transaction, database, key, slice_of_val(value));
    bool has_check = value.mv_size >= RECORD_CHECK_SIZE;
    *ret_content = slice_of(value.mv_data, has_check ? value.mv_size - RECORD_CHECK_SIZE : 0);
    *ret_term = state_hash_term((uint8_t)database, key, *ret_content);
    if (has_check && get_u64((const uint8_t *)value.mv_data + ret_content->length) == ret_term->low)
        return true;
    struct error found = {0};
    checksum_error(&found, database, key);
    damage_note(transaction->damage, &found);
    note_urgency(transaction, database);
    return false;
}

bool record_is_lost(const struct transaction *transaction, int rc)
{
    return (rc == ERR_CORRUPT || rc == ERR_NOT_FOUND) && damage_is_final(transaction->damage);
}

static void count_in(struct transaction *transaction, enum database database,
                     struct state_hash term)
{
    if (database_replicated(database))
        state_hash_add(&transaction->hash, term);
}

static void count_out(struct transaction *transaction, enum database database,
                      struct state_hash term)
{
    if (database_replicated(database))
        state_hash_subtract(&transaction->hash, term);
}

/* ---- Moves of LMDB's cursors, with its codes ---- */

/* Fails at a record that LMDB cannot have put there. */
static int checked_move(const struct transaction *transaction, MDB_cursor *cursor, MDB_val *key,
                        MDB_val *value, MDB_cursor_op op)
{
    enum { PAGE_BYTES_MAX = 32 * 1024 };
    int rc = mdb_cursor_get(cursor, key, value, op);
    if (rc != 0)
        return rc;
    bool in_page = value->mv_data == (uint8_t *)key->mv_data + key->mv_size;
    return key->mv_size == 0 || key->mv_size >= KEY_SIZE_MAX ||
                   (in_page && value->mv_size > PAGE_BYTES_MAX) ||
                   !page_map_is_in_place(transaction->map, key->mv_data)
               ? MDB_CORRUPTED
               : 0;
}

/* Moves to the last record at or before the key. A bad page may hide the key, and the search then
 * ends beside that page, so the records on both sides are checked. */
static int search(const struct transaction *transaction, MDB_cursor *cursor, struct slice key,
                  MDB_val *ret_key, MDB_val *ret_value)
{
    *ret_key = val_of(key);
    int rc = checked_move(transaction, cursor, ret_key, ret_value, MDB_SET_RANGE);
    if (rc == 0 ? slice_equal(slice_of_val(*ret_key), key) : rc != MDB_NOTFOUND)
        return rc;
    return checked_move(transaction, cursor, ret_key, ret_value, rc == 0 ? MDB_PREV : MDB_LAST);
}

static int checked_get(const struct transaction *transaction, enum database database,
                       struct slice key, MDB_val *ret_value)
{
    MDB_cursor *cursor;
    MDB_val found;
    int rc = mdb_cursor_open(transaction->txn, transaction->databases[database], &cursor);
    if (rc != 0)
        return rc;
    rc = search(transaction, cursor, key, &found, ret_value);
    mdb_cursor_close(cursor);
    return rc == 0 && !slice_equal(slice_of_val(found), key) ? MDB_NOTFOUND : rc;
}

/* ---- Single records ---- */

/* Waits for the previous commit, if it is still under way. */
static int open_for_reads(struct transaction *transaction, struct error *error)
{
    return transaction->deferred == NULL ? 0 : transaction->resume(transaction, error);
}

static int find(struct transaction *transaction, enum database database, struct slice key,
                MDB_val *ret_value, struct error *error)
{
    int rc = open_for_reads(transaction, error);
    if (rc != 0)
        return rc;
    rc = checked_get(transaction, database, key, ret_value);
    if (rc == MDB_NOTFOUND)
        return ERR_NOT_FOUND;
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, key);
}

static int check_removal(struct transaction *transaction, enum database database, struct slice key,
                         struct slice value, struct error *error)
{
    return page_map_can_free(transaction->map, value)
               ? 0
               : lmdb_error(transaction, error, MDB_CORRUPTED, database, key);
}

/* Checks the record that a put will replace, if nothing has read it. */
static int check_replacement(struct transaction *transaction, enum database database,
                             struct slice key, struct error *error)
{
    MDB_val value = {0};
    int rc = checked_get(transaction, database, key, &value);
    if (rc == 0)
        return check_removal(transaction, database, key, slice_of_val(value), error);
    return rc == MDB_NOTFOUND ? 0 : lmdb_error(transaction, error, rc, database, key);
}

int record_get(struct transaction *transaction, enum database database, struct slice key,
               struct slice *ret_content, struct error *error)
{
    struct state_hash term;
    struct slice content;
    MDB_val value = {0};
    int rc = find(transaction, database, key, &value, error);
    if (rc != 0)
        return rc;
    if (!verify(transaction, database, key, value, &content, &term))
        return checksum_error(error, database, key);
    *ret_content = content;
    return 0;
}

/* Takes a record that is about to be removed out of the state hash. Errors: ERR_NOT_FOUND. */
static int count_out_old(struct transaction *transaction, enum database database, struct slice key,
                         struct error *error)
{
    struct state_hash term;
    struct slice content;
    MDB_val value = {0};
    int rc = find(transaction, database, key, &value, error);
    if (rc == 0)
        rc = check_removal(transaction, database, key, slice_of_val(value), error);
    if (rc != 0)
        return rc;
    (void)verify(transaction, database, key, value, &content, &term);
    count_out(transaction, database, term);
    return 0;
}

static int reserve(struct transaction *transaction, enum database database, struct slice key,
                   size_t length, unsigned flags, uint8_t **ret_content, struct error *error)
{
    MDB_val at = val_of(key);
    MDB_val value = {.mv_size = length + RECORD_CHECK_SIZE};
    int rc = 0;
    if (transaction->deferred != NULL &&
        transaction->deferred->length + length > BOUND_DEFERRED_BYTES)
        rc = open_for_reads(transaction, error);
    if (rc != 0)
        return rc;
    if (transaction->deferred != NULL) {
        const struct deferred_write write = {.kind = DEFERRED_RECORD,
                                             .database = database,
                                             .flags = flags,
                                             .key = key,
                                             .value = {.length = value.mv_size}};
        *ret_content = deferred_add(transaction->deferred, &write);
        return 0;
    }
    rc = mdb_put(transaction->txn, transaction->databases[database], &at, &value,
                 flags | MDB_RESERVE);
    if (rc != 0)
        return lmdb_error(transaction, error, rc, database, key);
    *ret_content = value.mv_data;
    return 0;
}

static struct state_hash seal(struct transaction *transaction, enum database database,
                              struct slice key, uint8_t *content, size_t length)
{
    struct state_hash term = state_hash_term((uint8_t)database, key, slice_of(content, length));
    put_u64(content + length, term.low);
    count_in(transaction, database, term);
    return term;
}

void record_seal(struct transaction *transaction, enum database database, struct slice key,
                 uint8_t *content, size_t length)
{
    (void)seal(transaction, database, key, content, length);
}

static int put(struct transaction *transaction, enum database database, struct slice key,
               struct slice content, unsigned flags, struct state_hash *ret_term,
               struct error *error)
{
    uint8_t *place = NULL;
    int rc = reserve(transaction, database, key, content.length, flags, &place, error);
    if (rc != 0)
        return rc;
    assert(place != NULL);
    if (content.length > 0)
        memcpy(place, content.data, content.length);
    *ret_term = seal(transaction, database, key, place, content.length);
    return 0;
}

int record_get_global(struct transaction *transaction, struct global_row *ret_row,
                      struct error *error)
{
    struct slice key = slice_text(GLOBAL_KEY);
    struct slice content = {0};
    int rc = record_get(transaction, DATABASE_GLOBAL, key, &content, error);
    if (rc == ERR_NOT_FOUND)
        return error_set(error, ERR_CORRUPT, "database global is empty");
    if (rc != 0)
        return rc;
    rc = global_row_decode(content, ret_row);
    return rc == 0 ? 0 : record_error(error, rc, DATABASE_GLOBAL, key);
}

int record_get_id_spaces(struct transaction *transaction, const struct global_row *row,
                         struct id_spaces *ret_spaces, struct error *error)
{
    struct slice key = slice_text(GLOBAL_KEY_SPACES);
    struct slice content = {0};
    int rc = record_get(transaction, DATABASE_GLOBAL, key, &content, error);
    if (rc == ERR_NOT_FOUND)
        *ret_spaces = id_spaces_one(row->id_space);
    else if (rc != 0)
        return rc;
    else if ((rc = id_spaces_decode(content, ret_spaces)) != 0)
        return record_error(error, rc, DATABASE_GLOBAL, key);
    ret_spaces->hashed_from = row->hashed_from;
    return 0;
}

int record_get_clock_set(struct transaction *transaction, uint64_t *ret_ms, struct error *error)
{
    struct slice key = slice_text(GLOBAL_KEY_CLOCK);
    struct slice content = {0};
    int rc = record_get(transaction, DATABASE_GLOBAL, key, &content, error);
    *ret_ms = 0;
    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc != 0)
        return rc;
    rc = number_row_decode(content, ret_ms);
    return rc == 0 ? 0 : record_error(error, rc, DATABASE_GLOBAL, key);
}

int record_get_leaps(struct transaction *transaction, struct clock_leaps *ret_leaps,
                     struct error *error)
{
    struct slice key = slice_text(GLOBAL_KEY_LEAPS);
    struct slice content = {0};
    int rc = record_get(transaction, DATABASE_GLOBAL, key, &content, error);
    ret_leaps->held_ms = ret_leaps->started_ms = 0;
    ret_leaps->count = 0;
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    rc = clock_leaps_decode(content, ret_leaps);
    return rc == 0 ? 0 : record_error(error, rc, DATABASE_GLOBAL, key);
}

int record_get_short_hosts(struct transaction *transaction, struct encoder *list,
                           struct error *error)
{
    struct slice key = slice_text(GLOBAL_KEY_SHORT_HOSTS);
    struct slice content = {0};
    int rc = record_get(transaction, DATABASE_GLOBAL, key, &content, error);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    if (content.length % sizeof(uint64_t) != 0)
        return record_error(error, ERR_CORRUPT, DATABASE_GLOBAL, key);
    encoder_bytes(list, content);
    return 0;
}

int record_put(struct transaction *transaction, enum database database, struct slice key,
               struct slice content, struct error *error)
{
    struct state_hash term = {0};
    int rc = count_out_old(transaction, database, key, error);
    if (rc != 0 && rc != ERR_NOT_FOUND)
        return rc;
    return put(transaction, database, key, content, 0, &term, error);
}

int record_replace(struct transaction *transaction, enum database database, struct slice key,
                   struct slice content, struct record_memory *memory, struct error *error)
{
    int rc = memory->known ? 0 : count_out_old(transaction, database, key, error);
    if (memory->known && transaction->deferred == NULL)
        rc = check_replacement(transaction, database, key, error);
    if (rc != 0 && rc != ERR_NOT_FOUND)
        return rc;
    if (memory->known)
        count_out(transaction, database, memory->term);
    memory->known = true;
    return put(transaction, database, key, content, 0, &memory->term, error);
}

int record_insert(struct transaction *transaction, enum database database, struct slice key,
                  struct slice content, struct error *error)
{
    struct state_hash term;
    return put(transaction, database, key, content, MDB_NOOVERWRITE, &term, error);
}

int record_write(struct transaction *transaction, const struct deferred_write *write,
                 struct error *error)
{
    MDB_val key = val_of(write->key);
    MDB_val value = val_of(write->value);
    int rc =
        write->flags == 0 ? check_replacement(transaction, write->database, write->key, error) : 0;
    if (rc != 0)
        return rc;
    rc = mdb_put(transaction->txn, transaction->databases[write->database], &key, &value,
                 write->flags);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, write->database, write->key);
}

int record_reserve(struct transaction *transaction, enum database database, struct slice key,
                   size_t length, bool last, uint8_t **ret_content, struct error *error)
{
    return reserve(transaction, database, key, length, last ? MDB_APPEND : MDB_NOOVERWRITE,
                   ret_content, error);
}

int record_delete(struct transaction *transaction, enum database database, struct slice key,
                  struct error *error)
{
    int rc = count_out_old(transaction, database, key, error);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    MDB_val at = val_of(key);
    rc = mdb_del(transaction->txn, transaction->databases[database], &at, NULL);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, key);
}

int record_clear(struct transaction *transaction, enum database database, struct error *error)
{
    int rc = open_for_reads(transaction, error);
    if (rc != 0)
        return rc;
    rc = mdb_drop(transaction->txn, transaction->databases[database], 0);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, slice_of(NULL, 0));
}

static int database_stat(struct transaction *transaction, enum database database,
                         MDB_stat *ret_stat, struct error *error)
{
    int rc = open_for_reads(transaction, error);
    if (rc != 0)
        return rc;
    rc = mdb_stat(transaction->txn, transaction->databases[database], ret_stat);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, slice_of(NULL, 0));
}

int record_count(struct transaction *transaction, enum database database, uint64_t *ret_count,
                 struct error *error)
{
    MDB_stat stat = {0};
    int rc = database_stat(transaction, database, &stat, error);
    if (rc == 0)
        *ret_count = stat.ms_entries;
    return rc;
}

int record_space(struct transaction *transaction, enum database database, uint64_t *ret_bytes,
                 struct error *error)
{
    MDB_stat stat = {0};
    int rc = database_stat(transaction, database, &stat, error);
    if (rc != 0)
        return rc;
    *ret_bytes = (stat.ms_leaf_pages + stat.ms_overflow_pages) * stat.ms_psize;
    return 0;
}

int record_append(struct transaction *transaction, enum database database, struct slice key,
                  struct slice value, struct error *error)
{
    MDB_val at = val_of(key);
    MDB_val bytes = val_of(value);
    int rc = mdb_put(transaction->txn, transaction->databases[database], &at, &bytes, MDB_APPEND);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, key);
}

/* ---- Cursors ---- */

int cursor_open(struct transaction *transaction, enum database database, struct cursor *cursor,
                struct error *error)
{
    *cursor = (struct cursor){.transaction = transaction, .database = database};
    int rc = open_for_reads(transaction, error);
    if (rc != 0)
        return rc;
    rc = mdb_cursor_open(transaction->txn, transaction->databases[database], &cursor->cursor);
    return rc == 0 ? 0 : lmdb_error(transaction, error, rc, database, slice_of(NULL, 0));
}

void cursor_close(struct cursor *cursor)
{
    if (cursor->cursor != NULL)
        mdb_cursor_close(cursor->cursor);
    cursor->cursor = NULL;
}

int cursor_check(const struct cursor *cursor, struct error *error)
{
    return cursor->damaged ? checksum_error(error, cursor->database, cursor->key) : 0;
}

/* Verifies the record at which LMDB's cursor has arrived. */
static int settle(struct cursor *cursor, int rc, MDB_val key, MDB_val value, struct error *error)
{
    cursor->damaged = false;
    if (rc == MDB_NOTFOUND)
        return ERR_END;
    if (rc != 0)
        return lmdb_error(cursor->transaction, error, rc, cursor->database, slice_of(NULL, 0));
    cursor->key = slice_of_val(key);
    cursor->damaged = !verify(cursor->transaction, cursor->database, cursor->key, value,
                              &cursor->content, &cursor->term);
    return cursor->lenient ? 0 : cursor_check(cursor, error);
}

static int move(struct cursor *cursor, MDB_cursor_op op, struct error *error)
{
    MDB_val key = {0};
    MDB_val value = {0};
    int rc = checked_move(cursor->transaction, cursor->cursor, &key, &value, op);
    return settle(cursor, rc, key, value, error);
}

int cursor_seek(struct cursor *cursor, struct slice key, struct error *error)
{
    MDB_val at = {0};
    MDB_val value = {0};
    int rc = key.length == 0 ? MDB_NOTFOUND
                             : search(cursor->transaction, cursor->cursor, key, &at, &value);
    if (rc == MDB_NOTFOUND)
        return move(cursor, MDB_FIRST, error);
    if (rc == 0 && !slice_equal(slice_of_val(at), key))
        return move(cursor, MDB_NEXT, error);
    return settle(cursor, rc, at, value, error);
}

int cursor_seek_back(struct cursor *cursor, struct slice key, struct error *error)
{
    MDB_val at = {0};
    MDB_val value = {0};
    int rc = search(cursor->transaction, cursor->cursor, key, &at, &value);
    return settle(cursor, rc, at, value, error);
}

int cursor_open_at(struct transaction *transaction, enum database database, struct slice key,
                   struct cursor *cursor, struct error *error)
{
    int rc = cursor_open(transaction, database, cursor, error);
    return rc == 0 ? cursor_seek(cursor, key, error) : rc;
}

int cursor_open_lenient(struct transaction *transaction, enum database database, struct slice key,
                        struct cursor *cursor, struct error *error)
{
    int rc = cursor_open(transaction, database, cursor, error);
    cursor->lenient = true;
    return rc == 0 ? cursor_seek(cursor, key, error) : rc;
}

void record_look_around(struct transaction *transaction, enum database database, struct slice key)
{
    struct cursor cursor = {0};
    (void)cursor_open_lenient(transaction, database, key, &cursor, NULL);
    if (cursor.cursor != NULL)
        (void)cursor_seek_back(&cursor, key, NULL);
    cursor_close(&cursor);
}

int cursor_next(struct cursor *cursor, struct error *error)
{
    return move(cursor, MDB_NEXT, error);
}

int cursor_previous(struct cursor *cursor, struct error *error)
{
    return move(cursor, MDB_PREV, error);
}

int cursor_put(struct cursor *cursor, struct slice key, struct slice content, bool exists,
               struct error *error)
{
    struct transaction *transaction = cursor->transaction;
    MDB_val at = val_of(key);
    MDB_val value = {.mv_size = content.length + RECORD_CHECK_SIZE};
    int rc =
        exists ? check_removal(transaction, cursor->database, key, cursor_value(cursor), error) : 0;
    if (rc != 0)
        return rc;
    if (exists)
        count_out(transaction, cursor->database, cursor->term);
    rc = mdb_cursor_put(cursor->cursor, &at, &value, MDB_RESERVE | (exists ? 0 : MDB_NOOVERWRITE));
    if (rc != 0)
        return lmdb_error(transaction, error, rc, cursor->database, key);
    memcpy(value.mv_data, content.data, content.length);
    record_seal(transaction, cursor->database, key, value.mv_data, content.length);
    return 0;
}

int cursor_delete(struct cursor *cursor, struct error *error)
{
    int rc = check_removal(cursor->transaction, cursor->database, cursor->key, cursor_value(cursor),
                           error);
    if (rc != 0)
        return rc;
    count_out(cursor->transaction, cursor->database, cursor->term);
    rc = mdb_cursor_del(cursor->cursor, 0);
    return rc == 0 ? 0 : lmdb_error(cursor->transaction, error, rc, cursor->database, cursor->key);
}
