/* This is a binary search over runs of different lengths: each probe takes the run that begins at
 * or before the middle. */
#include "storage/search/search_time.h"

#include "base/bounds.h"
#include "storage/tables/body.h"
#include "storage/tables/position.h"

/* The result of probing one run: its first id, its length, and the index of its first message at or
 * after `ms` (count: none). */
struct probe {
    uint64_t first_id;
    uint32_t count;
    uint32_t found;
    /* The arrival of the last message before that; 0: none. */
    uint64_t last_ms;
};

static int probe_at(struct body_reader *reader, uint64_t id, uint64_t below, uint64_t ms,
                    struct probe *ret_probe, struct error *error)
{
    int rc = body_run_at(reader, id, error);
    while (rc == 0 && reader->first_id > 0 &&
           record_is_lost(reader->transaction, body_run_check(reader, error)))
        rc = body_run_at(reader, reader->first_id - 1, error);
    if (rc == 0)
        rc = body_run_check(reader, error);
    if (rc != 0)
        return rc;
    struct probe probe = {
        .first_id = reader->first_id, .count = reader->run.count, .found = reader->run.count};
    for (uint32_t i = 0; i < probe.count && probe.found == probe.count; i++) {
        struct message message;
        if (probe.first_id + i >= below)
            break;
        rc = body_get_head(reader, probe.first_id + i, &message, error);
        if (rc == ERR_NOT_FOUND || record_is_lost(reader->transaction, rc))
            continue;
        if (rc != 0)
            return rc;
        if (message.received_ms >= ms)
            probe.found = i;
        else
            probe.last_ms = message.received_ms;
    }
    *ret_probe = probe;
    return 0;
}

/* Halves the range [low, high) in which runs are left to probe. *best is the first message at or
 * after `ms` above that range. */
static int narrow(struct body_reader *reader, uint64_t ms, uint64_t *low, uint64_t *high,
                  uint64_t *best, struct error *error)
{
    struct probe probe;
    uint64_t middle = *low + (*high - *low) / 2;
    int rc = probe_at(reader, middle, UINT64_MAX, ms, &probe, error);
    if (rc == ERR_END) { /* No run begins so early. */
        *low = middle + 1;
        return 0;
    }
    if (rc != 0)
        return rc;
    uint64_t end = probe.first_id + probe.count;
    if (probe.found == probe.count) {
        *low = end > middle ? end : middle + 1;
        return 0;
    }
    *best = probe.first_id + probe.found;
    *high = probe.last_ms != 0 ? *low : probe.first_id;
    return 0;
}

int search_id_from(struct view *view, uint64_t ms, uint64_t *ret_id, struct error *error)
{
    struct body_reader reader = {0};
    uint64_t best = UINT64_MAX;
    uint64_t low = 1;
    uint64_t high = UINT64_MAX;
    int rc = body_reader_open(&view->transaction, &reader, error);
    if (rc == 0)
        rc = body_run_at(&reader, UINT64_MAX, error);
    if (rc == 0)
        high = reader.first_id + 1;
    while (rc == 0 && low < high)
        rc = narrow(&reader, ms, &low, &high, &best, error);
    body_reader_close(&reader);
    *ret_id = best;
    return rc == ERR_END ? 0 : rc;
}

int search_time_at(struct view *view, uint64_t id, uint64_t *ret_ms, struct error *error)
{
    struct body_reader reader = {0};
    struct probe probe = {0};
    *ret_ms = 0;
    if (id <= 1)
        return 0;
    int rc = body_reader_open(&view->transaction, &reader, error);
    if (rc == 0)
        rc = probe_at(&reader, id - 1, id, UINT64_MAX, &probe, error);
    body_reader_close(&reader);
    *ret_ms = probe.last_ms;
    return rc == ERR_END ? 0 : rc;
}

int search_last_released(struct view *view, uint64_t from_ms, uint64_t to_ms,
                         uint64_t *ret_position, struct error *error)
{
    uint64_t first = 0, end = 0, last = 0;
    struct cursor cursor = {};
    int rc = search_id_from(view, from_ms, &first, error);
    if (rc == 0)
        rc = search_id_from(view, to_ms + 1, &end, error);
    struct key key = key_of_u64(first);
    if (rc == 0)
        rc = cursor_open_at(&view->transaction, DATABASE_RELEASED, key_slice(&key), &cursor, error);
    for (uint32_t count = 0; rc == 0 && last != UINT64_MAX; count++) {
        struct released_row row = {};
        if (cursor.key.length == key.length && get_key_u64(cursor.key.data) >= end)
            break;
        if (count == BOUND_READ_RECORDS || released_row_decode(cursor.content, &row) != 0)
            row.position = UINT64_MAX;
        last = row.position > last ? row.position : last;
        rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    *ret_position = last;
    return rc == ERR_END ? 0 : rc;
}
