#include "storage/tables/hint_journal.h"

#include "base/serialize.h"

#include <sys/param.h>

#define STATE_KEY "journal"
#define ROW_PREFIX "w" /* No other key of the database is as high. */

enum {
    HINT_SIZE = 8 + 4,
    ROW_BYTES_MAX = 166 * HINT_SIZE, /* Two rows fit into a page. */
};

static void state_serialize(struct serializer *s, struct hint_journal *journal)
{
    serialize_u64(s, &journal->seed);
    serialize_u64(s, &journal->clock_set_ms);
    serialize_u64(s, &journal->mark_ms);
    serialize_u64(s, &journal->rows);
    serialize_u64(s, &journal->rows_added);
}
static DEFINE_ENCODER(state_encode, struct hint_journal, state_serialize)
static DEFINE_DECODER(state_decode, struct hint_journal, state_serialize)

static struct key key_of_row(uint64_t until_ms, uint64_t number)
{
    struct key key = key_of_slice(slice_text(ROW_PREFIX));
    key_u64(&key, until_ms);
    key_u64(&key, number);
    return key;
}

/* ---- Reading ---- */

/* Returns whether all rows are there and sound. */
static bool read_rows(const struct hint_journal *journal, struct transaction *transaction,
                      hint_taker *take, void *context)
{
    struct cursor cursor = {0};
    uint64_t rows = 0;
    int rc = cursor_open_at(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(ROW_PREFIX), &cursor,
                            NULL);
    for (; rc == 0; rc = cursor_next(&cursor, NULL), rows++) {
        for (size_t at = 0; at + HINT_SIZE <= cursor.content.length; at += HINT_SIZE) {
            const struct hint hint = {.until_ms = get_u64(cursor.content.data + at),
                                      .hash = get_u32(cursor.content.data + at + 8)};
            if (hint.until_ms < journal->mark_ms)
                take(context, hint);
        }
    }
    cursor_close(&cursor);
    return rc == ERR_END && rows == journal->rows;
}

void hint_journal_load(struct hint_journal *journal, struct transaction *transaction, uint64_t seed,
                       hint_taker *take, void *context)
{
    struct hint_journal stored;
    struct slice row;
    *journal = (struct hint_journal){.seed = seed};
    int rc = record_get_clock_set(transaction, &journal->clock_set_ms, NULL);
    if (rc == 0)
        rc = record_get(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(STATE_KEY), &row, NULL);
    if (rc == 0 && state_decode(row, &stored) == 0 && stored.seed == seed &&
        stored.clock_set_ms == journal->clock_set_ms &&
        read_rows(&stored, transaction, take, context))
        *journal = stored;
}

/* ---- Writing ---- */

void hint_journal_encode(struct encoder *out, struct hint hint)
{
    uint8_t *bytes = encoder_extend(out, HINT_SIZE);
    put_u64(bytes, hint.until_ms);
    put_u32(bytes + 8, hint.hash);
}

int hint_journal_append(struct hint_journal *journal, struct transaction *transaction,
                        struct slice hints, uint64_t mark_ms, struct error *error)
{
    int rc = 0;
    if (journal->mark_ms == 0) {
        rc = hint_journal_trim(journal, transaction, UINT64_MAX, error);
        journal->rows = 0;
    }
    for (size_t at = 0; rc == 0 && at < hints.length; at += ROW_BYTES_MAX, journal->rows++) {
        struct key key = key_of_row(mark_ms, journal->rows_added++);
        rc = record_put(transaction, DATABASE_IDEMPOTENCY_HASH, key_slice(&key),
                        slice_of(hints.data + at, MIN(hints.length - at, ROW_BYTES_MAX)), error);
    }
    journal->mark_ms = mark_ms;
    return rc;
}

/* A damaged row stays, so that no start trusts the journal before a repair. */
int hint_journal_trim(struct hint_journal *journal, struct transaction *transaction,
                      uint64_t before_ms, struct error *error)
{
    struct key end = key_of_row(before_ms, 0);
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(ROW_PREFIX),
                                 &cursor, error);
    while (rc == 0 && (cursor.damaged || key_is_after(key_slice(&end), cursor.key))) {
        if (!cursor.damaged) {
            rc = cursor_delete(&cursor, error);
            journal->rows -= rc == 0;
        }
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END || rc == ERR_CORRUPT ? 0 : rc;
}

int hint_journal_save(const struct hint_journal *journal, struct transaction *transaction,
                      struct encoder *scratch, struct error *error)
{
    scratch->length = 0;
    state_encode(scratch, journal);
    return record_put(transaction, DATABASE_IDEMPOTENCY_HASH, slice_text(STATE_KEY),
                      encoder_slice(scratch), error);
}
