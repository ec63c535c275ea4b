#include "storage/tables/failure.h"

enum { HOUR_MS = 3600 * 1000, KEY_SIZE = 9 };

/* ---- Rows ---- */

static struct key key_of_failure(uint32_t publisher_id, const struct failure_kind *kind)
{
    struct key key = key_of_u32(publisher_id);
    key_u8(&key, (uint8_t)kind->class);
    key_u32(&key, kind->status);
    return key;
}

int key_read_failure(struct slice key, enum attempt_class *ret_class, uint16_t *ret_status)
{
    if (key.length != KEY_SIZE || key.data[4] > ATTEMPT_EXPIRED)
        return ERR_CORRUPT;
    *ret_class = (enum attempt_class)key.data[4];
    *ret_status = (uint16_t)get_key_u32(key.data + 5);
    return 0;
}

static void failure_row_serialize(struct serializer *s, struct failure_row *row)
{
    serialize_u64(s, &row->last_ms);
    serialize_string(s, &row->text);
    for (uint32_t i = 0; i <= FAILURE_HOURS && serialize_has_more(s, i < row->hour_count); i++) {
        serialize_u32(s, &row->hours[i].hour);
        serialize_u32(s, &row->hours[i].first_ms);
        serialize_u32(s, &row->hours[i].attempts);
        serialize_u32(s, &row->hours[i].dead);
        if (s->in != NULL)
            row->hour_count++;
    }
    serialize_check(s, row->hour_count > 0);
}
DEFINE_ENCODER(failure_row_encode, struct failure_row, failure_row_serialize)
DEFINE_DECODER(failure_row_decode, struct failure_row, failure_row_serialize)

/* ---- Gathering ---- */

static struct failure_kind *kind_of(struct failures *failures, const struct attempt *attempt)
{
    for (uint32_t i = 0; i < failures->count; i++) {
        struct failure_kind *kind = &failures->kinds[i];
        if (kind->class == attempt->class && kind->status == attempt->status)
            return kind;
    }
    if (failures->count == BOUND_FAILURE_KINDS)
        return NULL;
    struct failure_kind *kind = &failures->kinds[failures->count++];
    *kind = (struct failure_kind){.class = attempt->class, .status = attempt->status};
    return kind;
}

void failures_note(struct failures *failures, enum delivery_state state,
                   const struct attempt *attempt)
{
    struct failure_kind *kind = kind_of(failures, attempt);
    if (kind == NULL)
        return;
    kind->attempts++;
    kind->dead += state == DELIVERY_DEAD;
    if (attempt->response.length > 0)
        kind->text = attempt->response;
}

/* ---- Writing ---- */

static uint32_t add(uint32_t a, uint32_t b)
{
    return a > UINT32_MAX - b ? UINT32_MAX : a + b;
}

/* Forgets the hours that are over, so that there is room for the current one. The log's clock never
 * runs back. */
static void row_add(struct failure_row *row, const struct failure_kind *kind, uint64_t now_ms)
{
    uint32_t hour = (uint32_t)(now_ms / HOUR_MS);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < row->hour_count; i++)
        if (row->hours[i].hour + FAILURE_HOURS >= hour)
            row->hours[kept++] = row->hours[i];
    if (kept == 0 || row->hours[kept - 1].hour != hour)
        row->hours[kept++] =
            (struct failure_hour){.hour = hour, .first_ms = (uint32_t)(now_ms % HOUR_MS)};
    row->hour_count = kept;
    struct failure_hour *last = &row->hours[kept - 1];
    last->attempts = add(last->attempts, kind->attempts);
    last->dead = add(last->dead, kind->dead);
    row->last_ms = now_ms;
    if (kind->text.length > 0)
        row->text =
            slice_of(kind->text.data,
                     kind->text.length < FAILURE_TEXT_MAX ? kind->text.length : FAILURE_TEXT_MAX);
}

/* Removes the least recently seen kind if the publisher has no room for another one. */
static int make_room(struct transaction *transaction, uint32_t publisher_id, struct error *error)
{
    struct key prefix = key_of_u32(publisher_id);
    struct key oldest = {.length = 0};
    struct cursor cursor = {0};
    uint64_t oldest_ms = UINT64_MAX;
    uint32_t count = 0;
    int rc = cursor_open_lenient(transaction, DATABASE_FAILURE, key_slice(&prefix), &cursor, error);
    while (rc == 0 && cursor_within(&cursor, key_slice(&prefix))) {
        struct failure_row row = {0}; /* A damaged one counts as the oldest. */
        if ((!cursor.damaged && failure_row_decode(cursor.content, &row) != 0) ||
            cursor.key.length != KEY_SIZE) {
            rc = record_error(error, ERR_CORRUPT, DATABASE_FAILURE, cursor.key);
            break;
        }
        if (row.last_ms < oldest_ms) {
            oldest_ms = row.last_ms;
            oldest.length = cursor.key.length;
            memcpy(oldest.bytes, cursor.key.data, cursor.key.length);
        }
        count++;
        rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    if (rc != 0 && rc != ERR_END)
        return rc;
    return count < BOUND_FAILURE_KINDS
               ? 0
               : record_delete(transaction, DATABASE_FAILURE, key_slice(&oldest), error);
}

static int kind_put(struct transaction *transaction, struct encoder *scratch, uint32_t publisher_id,
                    const struct failure_kind *kind, uint64_t now_ms, struct error *error)
{
    struct key key = key_of_failure(publisher_id, kind);
    struct failure_row row = {0};
    struct slice content;
    int rc = record_get(transaction, DATABASE_FAILURE, key_slice(&key), &content, error);
    if (rc == 0 && failure_row_decode(content, &row) != 0)
        rc = record_error(error, ERR_CORRUPT, DATABASE_FAILURE, key_slice(&key));
    else if (rc == ERR_CORRUPT)
        rc = 0; /* The counts begin again. */
    else if (rc == ERR_NOT_FOUND)
        rc = make_room(transaction, publisher_id, error);
    if (rc != 0)
        return rc;
    row_add(&row, kind, now_ms);
    scratch->length = 0;
    failure_row_encode(scratch, &row);
    return record_put(transaction, DATABASE_FAILURE, key_slice(&key), encoder_slice(scratch),
                      error);
}

int failures_put(const struct failures *failures, struct transaction *transaction,
                 struct encoder *scratch, uint32_t publisher_id, uint64_t now_ms,
                 struct error *error)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < failures->count; i++)
        rc = kind_put(transaction, scratch, publisher_id, &failures->kinds[i], now_ms, error);
    return rc;
}

/* Finds the publisher's first row from *key on that has an answer, and sets *key. Errors: ERR_END. */
static int next_answer(struct transaction *transaction, uint32_t publisher_id, struct key *key,
                       struct failure_row *ret_row, struct error *error)
{
    struct key prefix = key_of_u32(publisher_id);
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(transaction, DATABASE_FAILURE, key_slice(key), &cursor, error);
    while (rc == 0) {
        enum attempt_class class;
        uint16_t status;
        if (!cursor_within(&cursor, key_slice(&prefix)))
            rc = ERR_END;
        else if (!cursor.damaged && key_read_failure(cursor.key, &class, &status) == 0 &&
                 status != 0 && failure_row_decode(cursor.content, ret_row) == 0 &&
                 ret_row->text.length > 0)
            break;
        else
            rc = cursor_next(&cursor, error);
    }
    if (rc == 0)
        *key = key_of_slice(cursor.key);
    cursor_close(&cursor);
    return rc;
}

int failures_forget_answers(struct transaction *transaction, struct encoder *scratch,
                            uint32_t publisher_id, struct error *error)
{
    struct key key = key_of_u32(publisher_id);
    struct failure_row row;
    int rc = 0;
    while (rc == 0 && (rc = next_answer(transaction, publisher_id, &key, &row, error)) == 0) {
        row.text.length = 0;
        scratch->length = 0;
        failure_row_encode(scratch, &row);
        rc = record_put(transaction, DATABASE_FAILURE, key_slice(&key), encoder_slice(scratch),
                        error);
    }
    return rc == ERR_END ? 0 : rc;
}

int failures_remove(struct transaction *transaction, uint32_t publisher_id, struct error *error)
{
    struct key prefix = key_of_u32(publisher_id);
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(transaction, DATABASE_FAILURE, key_slice(&prefix), &cursor, error);
    while (rc == 0 && cursor_within(&cursor, key_slice(&prefix))) {
        rc = cursor_delete(&cursor, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}
