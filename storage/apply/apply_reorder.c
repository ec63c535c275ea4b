#include "storage/apply/apply_reorder.h"

#include "storage/apply/apply_replay_order.h"
#include "storage/tables/delivery_row.h"
#include "storage/tables/log_walk.h"
#include "storage/tables/outcome.h"
#include "storage/tables/position.h"

#include <sys/param.h>

/* Work is counted in deliveries, and in KiB of payloads that the filter reads. */
enum { WORK_MAX = 16384 };

struct step {
    struct store *store;
    struct publisher_state *publisher;
    struct progress *progress;
    uint32_t changes;
    uint64_t work;
};

static bool has_unordered(const struct progress *progress)
{
    for (uint32_t i = 0; i < progress->open_count; i++)
        if (!progress->open[i].ordered)
            return true;
    return progress->retrying > progress->ordered_waits;
}

void reorder_begin(struct store *store, struct publisher_state *publisher,
                   const struct publisher_options *old, const struct publisher_options *new)
{
    struct progress *progress = &publisher->progress;
    bool is_stricter =
        old->ordering != new->ordering || (publisher_mirrors(new) && !publisher_mirrors(old));
    bool needs_keys = store->level >= FEATURE_LEVEL_REKEY && old->ordering != ORDERING_KEY &&
                      new->ordering == ORDERING_KEY &&
                      progress->retrying + progress->open_count > 0;
    bool may_exclude = new->collapse_seconds != 0 && !slice_equal(old->filter, new->filter);
    bool begins = ordering_in_store(new->ordering) != ORDERING_NONE && !publisher->is_link &&
                  ((is_stricter && has_unordered(progress)) || needs_keys || may_exclude);
    bool ends = ordering_in_store(new->ordering) == ORDERING_NONE && progress->reorder_from != 0;
    if (store->level < FEATURE_LEVEL_REORDER || (!begins && !ends))
        return;
    progress->reorder_from = begins ? progress->start : 0;
    progress->reorder_back = 0;
    machine_touch_publisher(store, publisher);
}

/* ---- Places in the order ---- */

/* Writes the row of a retry that is in no index, and gives it its place. */
static int put_ordered(struct step *step, uint64_t position, uint64_t key, struct delivery_row *row,
                       struct error *error)
{
    struct store *store = step->store;
    row->ordered = true;
    row->key = step->publisher->ordering == ORDERING_KEY ? key : 0;
    step->changes++;
    int rc = delivery_row_put(&store->transaction, machine_scratch(store), step->publisher->id,
                              position, row, error);
    return rc == 0 ? order_hold(store, step->publisher, position, row, error) : rc;
}

/* A strict order has given the delivery its place without its key. Those of a strict replay hold up
 * all keys instead. */
static bool lacks_key(const struct step *step, const struct delivery_row *row)
{
    return step->store->level >= FEATURE_LEVEL_REKEY && step->publisher->ordering == ORDERING_KEY &&
           row->key == 0 && row->replay_id == 0;
}

static int take_place(struct step *step, uint64_t position, uint64_t key, struct error *error)
{
    struct transaction *transaction = &step->store->transaction;
    struct open_position *open = progress_find_open(step->progress, position);
    bool by_key = step->publisher->ordering == ORDERING_KEY;
    struct delivery_row row;
    if (by_key && key == 0)
        return 0;
    if (open != NULL) {
        int rc = open->ordered && open->key == 0
                     ? row_of_open(step->store, step->publisher->id, open, &row, error)
                     : 0;
        if (rc == 0 && (!open->ordered || (open->key == 0 && lacks_key(step, &row)))) {
            open->ordered = true;
            open->key = by_key ? key : 0;
        }
        return rc;
    }
    int rc = delivery_row_get(transaction, step->publisher->id, position, &row, error);
    if (rc != 0 || row.state != DELIVERY_RETRYING || (row.ordered && !lacks_key(step, &row)))
        return rc == ERR_NOT_FOUND ? 0 : rc;
    for (uint32_t i = 0; i < row.history.count; i++)
        attempt_copy_texts(&row.history.attempts[i], &step->store->arena);
    rc = delivery_row_unindex(transaction, step->publisher->id, position, &row, error);
    if (rc == 0)
        rc = order_free(step->store, step->publisher, position, &row, error);
    if (row.ordered && row.due_ms == DUE_BEHIND)
        row.due_ms = MIN(row.since_ms, step->store->proposed_ms);
    return rc == 0 ? put_ordered(step, position, key, &row, error) : rc;
}

/* ---- Superseded messages ---- */

static int pair_from(struct step *step, uint64_t from, struct log_pair *ret_pair,
                     struct error *error)
{
    struct log_walk walk = {0};
    int rc =
        log_walk_open(&step->store->transaction, step->publisher->topic_id, from, &walk, error);
    if (rc == 0)
        rc = log_walk_next(&walk, ret_pair, error);
    log_walk_close(&walk);
    return rc;
}

static int is_excluded(struct step *step, uint64_t position, bool *ret_excluded,
                       struct error *error)
{
    const struct filter *filter = machine_filter(step->store, step->publisher);
    struct body_reader reader = {0};
    struct message message = {0};
    struct log_pair pair;
    int rc = pair_from(step, position, &pair, error);
    if (rc == 0)
        rc = body_reader_open(&step->store->transaction, &reader, error);
    if (rc == 0)
        rc = body_get_head(&reader, pair.id, &message, error);
    *ret_excluded = rc == 0 && body_is_excluded(&reader, pair.id, filter);
    step->work += filter_weight(filter) * message.payload.length / 1024;
    body_reader_close(&reader);
    return rc;
}

/* Finds the key's last message before a position; 0: there is none, or it is not certain. The
 * index may lack later ones, and so may the topic if one was delivered and has expired. */
static int previous_of_key(struct step *step, uint64_t key, uint64_t before, uint64_t *ret_position,
                           struct error *error)
{
    const struct topic_state *topic = machine_topic(step->store, step->publisher->topic_id);
    struct key prefix = key_of_position(topic->id, key);
    struct key from = key_of_key_index(topic->id, key, before - 1);
    struct cursor cursor = {0};
    *ret_position = 0;
    int rc = cursor_open(&step->store->transaction, DATABASE_KEY_INDEX, &cursor, error);
    if (rc == 0)
        rc = cursor_seek_back(&cursor, key_slice(&from), error);
    if (rc == 0 && cursor_within(&cursor, key_slice(&prefix)) && cursor.key.length == from.length)
        *ret_position = get_key_u64(cursor.key.data + prefix.length);
    cursor_close(&cursor);
    if (*ret_position < MAX(topic->row.keys_from, step->progress->start) ||
        *ret_position < topic->row.gone_upto - topic->row.erased_ahead)
        *ret_position = 0;
    return rc == ERR_END ? 0 : rc;
}

/* Nobody knows any more whether an attempt had arrived before the message was superseded. */
static int wait_again(struct step *step, uint64_t position, uint64_t key, struct error *error)
{
    struct delivery_row row = {.state = DELIVERY_RETRYING,
                               .doubt = step->publisher->guarantee != AT_MOST_ONCE,
                               .since_ms = step->store->global.clock_ms,
                               .due_ms = step->store->proposed_ms};
    step->progress->filtered--;
    step->progress->retrying++;
    row.is_unsent = step->store->level >= FEATURE_LEVEL_UNSENT && !row.doubt;
    progress_count_unsent(step->progress, &row);
    return put_ordered(step, position, key, &row, error);
}

/* Takes one step back from a waiting message. Leaves `reorder_back` at 0 if the search is over. */
static int look_back(struct step *step, uint64_t position, uint64_t key, struct error *error)
{
    uint64_t back = step->progress->reorder_back;
    uint64_t earlier;
    enum delivery_state state = DELIVERY_PENDING;
    bool excluded = back != 0;
    step->progress->reorder_back = 0;
    int rc = previous_of_key(step, key, back != 0 ? back : position, &earlier, error);
    if (rc == 0 && earlier != 0)
        rc = delivery_state_at(step->store, step->publisher, earlier, key, &state, error);
    if (rc == 0 && state == DELIVERY_FILTERED && !excluded)
        rc = is_excluded(step, position, &excluded, error);
    if (rc != 0 || state != DELIVERY_FILTERED || !excluded)
        return rc;
    rc = is_excluded(step, earlier, &excluded, error);
    if (rc != 0 || !excluded)
        return rc != 0 ? rc : wait_again(step, earlier, key, error);
    step->progress->reorder_back = earlier;
    return 0;
}

/* ---- Steps ---- */

static int next_retry(struct step *step, uint64_t from, uint64_t *position, struct error *error)
{
    struct key first = key_of_state(step->publisher->id, DELIVERY_RETRYING, from);
    struct slice prefix = slice_of(key_slice(&first).data, first.length - sizeof from);
    struct cursor cursor = {0};
    int rc = cursor_open_at(&step->store->transaction, DATABASE_DELIVERY_STATE, key_slice(&first),
                            &cursor, error);
    if (rc == 0 && cursor_within(&cursor, prefix) && cursor.key.length == first.length)
        *position = MIN(*position, get_key_u64(cursor.key.data + prefix.length));
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

/* Lowers *position to the next message that may be parked, or is not examined yet. */
static int next_pending(struct step *step, uint64_t from, uint64_t *position, struct error *error)
{
    uint64_t first = step->progress->next;
    struct log_pair pair;
    int rc = step->progress->parked == 0
                 ? 0
                 : blocked_first(&step->store->transaction, step->publisher->id, &(uint64_t){0},
                                 &first, error);
    if (rc == 0)
        rc = pair_from(step, MAX(from, first), &pair, error);
    if (rc == 0)
        *position = MIN(*position, pair.position);
    return rc == ERR_END || rc == ERR_NOT_FOUND ? 0 : rc;
}

static bool may_revive(const struct step *step)
{
    return step->publisher->collapses && machine_filter(step->store, step->publisher) != NULL;
}

/* Finds the next position that may wait; UINT64_MAX: there is none. */
static int next_waiting(struct step *step, uint64_t *ret_position, struct error *error)
{
    const struct progress *progress = step->progress;
    uint64_t from = progress->reorder_from;
    *ret_position = UINT64_MAX;
    for (uint32_t i = progress->open_count; i > 0 && progress->open[i - 1].position >= from; i--)
        *ret_position = progress->open[i - 1].position;
    int rc = next_retry(step, from, ret_position, error);
    return rc == 0 && may_revive(step) ? next_pending(step, from, ret_position, error) : rc;
}

static int revise(struct step *step, uint64_t position, struct error *error)
{
    uint64_t key;
    enum delivery_state state;
    int rc = order_key_at(step->store, step->publisher->topic_id, position, &key, error);
    if (rc == 0)
        rc = take_place(step, position, key, error);
    if (rc == 0)
        rc = delivery_state_at(step->store, step->publisher, position, key, &state, error);
    if (rc == 0 && key != 0 && may_revive(step) &&
        (state == DELIVERY_PENDING || state == DELIVERY_RETRYING))
        return look_back(step, position, key, error);
    step->progress->reorder_back = 0;
    return rc;
}

int reorder_step(struct store *store, struct publisher_state *publisher, struct error *error)
{
    struct progress *progress = &publisher->progress;
    struct step step = {.store = store, .publisher = publisher, .progress = progress};
    store->reordered_id = publisher->id;
    machine_touch_publisher(store, publisher);
    int rc = machine_write_messages(store, error);
    while (rc == 0 && step.changes < REORDER_CHANGES_MAX && step.work++ < WORK_MAX) {
        uint64_t position;
        rc = next_waiting(&step, &position, error);
        if (position != progress->reorder_from)
            progress->reorder_back = 0;
        if (rc != 0 || position == UINT64_MAX) {
            progress->reorder_from = 0;
            break;
        }
        rc = revise(&step, position, error);
        /* What is lost to damage stays as it is, and holds up nothing else. */
        if (record_is_lost(&store->transaction, rc))
            rc = 0;
        progress->reorder_from = position + (progress->reorder_back == 0);
    }
    return rc;
}
