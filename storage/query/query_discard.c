#include "query_discard.h"

#include "storage/query/query_replay.h"
#include "storage/query/view.h"

/* Returns when the discard was asked for. One that stops an open delivery takes effect later. */
static uint64_t decided_ms(const struct delivery *delivery)
{
    return delivery->stopped_ms != 0 ? delivery->stopped_ms : delivery->since_ms;
}

/* ---- The audit log ---- */

static int read_row(const struct cursor *cursor, uint64_t *ret_id, struct audit_row *ret_row,
                    struct error *error)
{
    if (cursor->key.length != sizeof *ret_id || audit_row_decode(cursor->content, ret_row) != 0)
        return record_error(error, ERR_CORRUPT, DATABASE_AUDIT, cursor->key);
    *ret_id = get_key_u64(cursor->key.data);
    return 0;
}

static int seek_id(struct cursor *cursor, uint64_t id, struct error *error)
{
    struct key key = key_of_u64(id);
    return cursor_seek(cursor, key_slice(&key), error);
}

/* Moves to the first row of this time or a later one, by bisection. Errors: ERR_END. */
static int seek_time(struct cursor *cursor, uint64_t time_ms, bool *ret_has_older,
                     struct error *error)
{
    uint64_t low = 0, high = UINT64_MAX;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2, id = 0;
        struct audit_row row = {0};
        int rc = seek_id(cursor, middle, error);
        if (rc == 0)
            rc = read_row(cursor, &id, &row, error);
        if (rc != 0 && rc != ERR_END)
            return rc;
        if (rc == 0 && row.time_ms < time_ms)
            low = id + 1;
        else
            high = middle;
    }
    *ret_has_older = low > 0;
    return seek_id(cursor, low, error);
}

/* Returns whether a snapshot of a message shows this delivery as discarded. One with very many
 * deliveries does not list all, and `if_unlisted` is then the result. */
static bool shows_discarded(struct slice snapshot, uint32_t publisher_id, bool if_unlisted)
{
    struct decoder in = decoder_of(snapshot);
    while (decoder_left(&in) > 0 && !in.failed) {
        uint32_t id = decoder_u32(&in);
        uint8_t state = decoder_u8(&in);
        if (id == publisher_id)
            return state == DELIVERY_DISCARDED;
    }
    return if_unlisted;
}

static bool has_discarded(const struct audit_row *row, const struct explain *explain)
{
    uint32_t publisher_id = explain->delivery.publisher_id;
    return row->action == AUDIT_MESSAGE_DISCARD && row->subject_id == explain->message.id &&
           !shows_discarded(row->before, publisher_id, false) &&
           shows_discarded(row->after, publisher_id, true);
}

/* *ret_is_recorded says whether the audit log would still have such a request. */
static int find_request(struct view *view, struct explain *explain, bool *ret_is_recorded,
                        struct arena *arena, struct error *error)
{
    struct cursor cursor = {0};
    struct audit_row row = {0};
    uint64_t id;
    int rc = cursor_open(&view->transaction, DATABASE_AUDIT, &cursor, error);
    if (rc == 0)
        rc = seek_time(&cursor, decided_ms(&explain->delivery), ret_is_recorded, error);
    for (uint32_t looks = 0; rc == 0 && (rc = read_row(&cursor, &id, &row, error)) == 0 &&
                             row.time_ms == decided_ms(&explain->delivery);
         looks++) {
        if (has_discarded(&row, explain)) {
            explain->discard =
                (struct discard){.cause = DISCARD_BY_REQUEST, .who = arena_copy(arena, row.who)};
            break;
        }
        if (looks == BOUND_READ_RECORDS) {
            *ret_is_recorded = false;
            break;
        }
        rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

/* ---- Other causes ---- */

static int find_replay(struct view *view, struct explain *explain, uint32_t id, struct arena *arena,
                       struct error *error)
{
    struct replay replay;
    uint64_t since_ms = decided_ms(&explain->delivery);
    int rc = query_replay(view, id, arena, &replay, error);
    if (rc == 0 && replay.request.action == REPLAY_DISCARD &&
        replay.publisher_id == explain->delivery.publisher_id && replay.started_ms <= since_ms &&
        (replay.ended_ms == 0 || since_ms <= replay.ended_ms))
        explain->discard = (struct discard){
            .cause = replay.request.during_pause_ms != 0 ? DISCARD_BY_DISABLING : DISCARD_BY_REPLAY,
            .who = replay.asked_by,
            .replay_id = id};
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static bool has_expired(const struct explain *explain)
{
    uint64_t dead_ms = explain->publisher.publisher.options.dead_letter_seconds * UINT64_C(1000);
    return dead_ms != 0 && explain->message.received_ms + dead_ms <= explain->delivery.since_ms;
}

int query_discard(struct view *view, struct explain *explain, struct arena *arena,
                  struct error *error)
{
    bool is_recorded = false;
    if (explain->message.cancelled && explain->delivery.history_count == 0) {
        explain->discard.cause = DISCARD_BY_CANCEL;
        return 0;
    }
    int rc = find_request(view, explain, &is_recorded, arena, error);
    if (rc != 0 || explain->discard.cause != DISCARD_UNKNOWN)
        return rc;
    if (explain->delivery.outranks != 0)
        return find_replay(view, explain, explain->delivery.outranks, arena, error);
    if (is_recorded && has_expired(explain))
        explain->discard.cause = DISCARD_BY_AGE;
    return 0;
}
