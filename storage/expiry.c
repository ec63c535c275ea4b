#include "storage/expiry.h"

#include "base/bounds.h"
#include "storage/blocked.h"
#include "storage/body.h"
#include "storage/delivery_row.h"
#include "storage/log_walk.h"
#include "storage/model/command.h"
#include "storage/outcome.h"

/* The limit of deliveries that one scan examines; each takes two lookups in LMDB. */
enum { LOOKS_MAX = BOUND_READ_RECORDS };

static bool is_old(const struct expiry *expiry, uint64_t time_ms)
{
    if (expiry->clock_set_ms != 0 && time_ms > expiry->clock_ms)
        time_ms = expiry->clock_set_ms;
    return time_ms <= expiry->cutoff_ms;
}

/* Finds out whether the publisher no longer needs the message. */
static int is_done(struct transaction *transaction, const struct expiry *expiry,
                   const struct expiry_publisher *publisher, const struct expired *message,
                   bool *ret_done, struct error *error)
{
    struct progress *progress = publisher->progress;
    uint64_t position = message->position;
    struct delivery_row row;
    struct settled item;
    bool parked = false;
    *ret_done = position < progress->start;
    if (*ret_done || position >= progress->next || progress_find_open(progress, position) != NULL)
        return 0;
    int rc = delivery_row_get(transaction, publisher->id, position, &row, error);
    if (rc == 0)
        *ret_done = (row.state == DELIVERY_DELIVERED || row.state == DELIVERY_DISCARDED) &&
                    is_old(expiry, row.since_ms);
    if (rc != ERR_NOT_FOUND)
        return rc == ERR_CORRUPT ? 0 : rc;
    rc = outcome_find(transaction, publisher->id, position, &item, error);
    if (rc == 0)
        *ret_done = is_old(expiry, item.processed_ms);
    /* It was delivered or filtered out, unless it is parked. */
    if (rc == ERR_CORRUPT || (rc == ERR_NOT_FOUND && message->unreadable)) {
        *ret_done = progress->parked == 0;
        return 0;
    }
    if (rc != ERR_NOT_FOUND)
        return rc;
    rc = parked_is(transaction, progress, publisher->id, message->key, position, &parked, error);
    *ret_done = rc == 0 && !parked;
    return rc;
}

static int all_done(struct transaction *transaction, const struct expiry *expiry,
                    const struct expired *message, bool *ret_done, struct error *error)
{
    *ret_done = true;
    for (uint32_t i = 0; *ret_done && i < expiry->publisher_count; i++) {
        int rc = is_done(transaction, expiry, &expiry->publishers[i], message, ret_done, error);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static bool too_young(const struct expiry *expiry, const struct message *message)
{
    return !is_old(expiry, message->received_ms) || !is_old(expiry, message->schedule_ms);
}

/* Adds the message if it has expired. Returns ERR_END if it is too young, like all later ones. */
static int look_at(struct transaction *transaction, struct body_reader *reader,
                   struct expiry *expiry, struct log_pair pair, struct error *error)
{
    struct message message = {0};
    bool done;
    uint64_t bytes = expiry->bytes;
    int rc = expiry->bytes_max == UINT64_MAX
                 ? 0
                 : body_add_cost(reader, expiry->level, pair.id, &bytes, error);
    if (rc == 0)
        rc = body_get_head(reader, pair.id, &message, error);
    bool readable = rc != ERR_NOT_FOUND && rc != ERR_CORRUPT;
    if (!readable)
        rc = 0;
    if (rc == 0 && too_young(expiry, &message))
        rc = ERR_END;
    if (rc != 0)
        return rc;
    struct expired *expired = &expiry->expired[expiry->count];
    *expired = (struct expired){.position = pair.position,
                                .id = pair.id,
                                .key = key_hash(message.key),
                                .unreadable = !readable};
    rc = all_done(transaction, expiry, expired, &done, error);
    if (rc == 0 && done) {
        expiry->count++;
        expiry->bytes = bytes;
    }
    /* A message that cannot be read is old if a later one is. */
    if (readable)
        expiry->certain = expiry->count;
    return rc;
}

int expiry_scan(struct transaction *transaction, struct expiry *expiry, struct error *error)
{
    struct log_walk walk = {0};
    struct body_reader reader = {0};
    struct log_pair pair;
    uint32_t looks = 0;
    uint32_t each = expiry->publisher_count + 1;
    expiry->count = 0;
    expiry->certain = 0;
    expiry->examined_upto = 0;
    expiry->next = 0;
    expiry->bytes = 0;
    int rc = log_walk_open(transaction, expiry->topic_id, expiry->from, &walk, error);
    if (rc == 0)
        rc = body_reader_open(transaction, &reader, error);
    for (uint32_t i = 0; rc == 0; i++) {
        rc = log_walk_next(&walk, &pair, error);
        if (rc == 0 && pair.position > expiry->upto)
            break;
        if (rc == 0 && (i == EXPIRE_MAX || (i > 0 && looks > LOOKS_MAX) ||
                        expiry->bytes > expiry->bytes_max)) {
            expiry->next = pair.position;
            break;
        }
        if (rc == 0)
            rc = look_at(transaction, &reader, expiry, pair, error);
        if (rc == 0)
            expiry->examined_upto = pair.position;
        looks += each;
    }
    body_reader_close(&reader);
    log_walk_close(&walk);
    expiry->count = expiry->certain;
    return rc == ERR_END || rc == ERR_CORRUPT ? 0 : rc;
}
