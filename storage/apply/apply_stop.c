#include "storage/apply/apply_stop.h"

#include "storage/apply/apply_replay_order.h"
#include "storage/tables/log_walk.h"
#include "storage/tables/search_field.h"

/* ---- Marks ---- */

/* Tells the leader, which must hold back the request. */
static void note_stop(struct store *store, struct publisher_state *publisher,
                      const struct open_position *open)
{
    const struct stopped_delivery stopped = {.publisher_id = publisher->id,
                                             .is_discarded = open_is_discarded(open),
                                             .position = open->position};
    encoder_bytes(&store->stops, slice_of(&stopped, sizeof stopped));
    machine_touch_publisher(store, publisher);
}

/* Moves the delivery out of the `ambiguous` count of the discard that has marked it. */
static int count_end(struct store *store, const struct open_position *open, bool is_delivered,
                     struct error *error)
{
    struct replay job;
    if (!open->is_counted)
        return 0;
    int rc = replay_load(store, open->outranks, &job, error);
    if (rc != 0 || job.ambiguous == 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    job.ambiguous--;
    ++*(is_delivered ? &job.delivered : &job.discarded);
    return replay_put(store, &job, error);
}

int stop_by_request(struct store *store, struct publisher_state *publisher,
                    struct open_position *open, uint32_t outranks, struct error *error)
{
    int rc = 0;
    if (outranks >= open->outranks) {
        rc = count_end(store, open, false, error);
        open->is_counted = false;
        open->outranks = outranks;
    }
    if (!open_is_discarded(open))
        open->discarded_ms = store->global.clock_ms;
    note_stop(store, publisher, open);
    return rc;
}

int stop_by_cancel(struct store *store, struct publisher_state *publisher, const struct replay *job,
                   struct error *error)
{
    int rc = 0;
    if (store->level < FEATURE_LEVEL_STOP || publisher == NULL || !job->reverting)
        return 0;
    for (uint32_t i = 0; rc == 0 && i < publisher->progress.open_count; i++) {
        struct open_position *open = &publisher->progress.open[i];
        struct delivery_row row;
        rc = row_of_open(store, publisher->id, open, &row, error);
        if (rc != 0 || !row.revertible || row.replay_id != job->id)
            continue;
        open->cancelled_id = job->id;
        note_stop(store, publisher, open);
    }
    return rc;
}

int stop_undo(struct store *store, struct publisher_state *publisher, struct open_position *open,
              uint32_t outranks, struct error *error)
{
    /* For its discard, it is like a message that was discarded and then retried. */
    int rc = count_end(store, open, false, error);
    open->is_counted = false;
    open->discarded_ms = 0;
    open->outranks = outranks;
    machine_touch_publisher(store, publisher);
    return rc;
}

void stop_leave_ambiguous(struct open_position *open)
{
    if (!open->is_counted)
        return;
    open->is_counted = false;
    open->discarded_ms = 0;
    open->outranks--; /* The discard still stops it if an earlier replay sends it again. */
}

int stop_carry_out(struct store *store, struct publisher_state *publisher,
                   const struct open_position *open, enum delivery_state state, struct error *error)
{
    int rc = count_end(store, open, state == DELIVERY_DELIVERED, error);
    if (rc != 0 || state != DELIVERY_RETRYING)
        return rc;
    if (!open_is_discarded(open))
        return open->recorded
                   ? delivery_revert(store, publisher, open->position, &(bool){false}, error)
                   : 0;
    /* The leader expects the delivery to wait for a retry, and to supersede earlier ones. */
    store->notes_keys = true;
    if (publisher->collapses)
        store->reordered_id = publisher->id;
    return delivery_discard_stopped(store, publisher, open, error);
}

/* ---- What a discard selects ---- */

/* One discard, while it examines open deliveries. */
struct selection {
    struct store *store;
    struct publisher_state *publisher;
    struct replay *job;
    struct filter *filter;
    bool may_be_sent; /* They were open before, so their requests may have begun. */
};

static int selects_failure(const struct selection *selection, const struct open_position *open,
                           bool *ret_selects, struct error *error)
{
    struct delivery_row row;
    int rc = row_of_open(selection->store, selection->publisher->id, open, &row, error);
    struct delivery delivery = {.history_count = rc == 0 ? row.history.count : 0};
    memcpy(delivery.history, row.history.attempts,
           delivery.history_count * sizeof *delivery.history);
    *ret_selects = failure_filter_match(selection->job->request.failure, &delivery);
    return rc;
}

/* Reads the payload only if a selector needs it. A message that is lost to damage is not selected,
 * but is not sent either. */
static int selects_message(const struct selection *selection, uint64_t position, bool *ret_selects,
                           struct error *error)
{
    struct store *store = selection->store;
    bool reads_payload =
        selection->job->request.text.length > 0 || filter_reads_payload(selection->filter);
    struct log_walk walk = {};
    struct log_pair pair = {};
    struct body_reader reader = {};
    struct message message;
    int rc = machine_write_messages(store, error);
    if (rc == 0)
        rc = log_walk_open(&store->transaction, selection->publisher->topic_id, position, &walk,
                           error);
    if (rc == 0)
        rc = log_walk_next(&walk, &pair, error);
    log_walk_close(&walk);
    if (rc == 0)
        rc = body_reader_open(&store->transaction, &reader, error);
    if (rc == 0)
        rc = reads_payload ? body_get(&reader, pair.id, &message, NULL, error)
                           : body_get_head(&reader, pair.id, &message, error);
    if (!reads_payload)
        message.payload.length = 0;
    *ret_selects = rc == 0 && pair.position == position &&
                   replay_asks_for(selection->job, &message, machine_scratch(store)) &&
                   filter_match(selection->filter, message.attributes, message.payload);
    body_reader_close(&reader);
    return rc == ERR_END || rc == ERR_NOT_FOUND || record_is_lost(&store->transaction, rc) ? 0 : rc;
}

static bool looks_at_messages(const struct replay *job)
{
    return replay_has_content(job) || job->request.key.length > 0 ||
           replay_is_by_arrival(&job->request) || replay_names_scheduled(job);
}

/* Marks a delivery whose state the discard wants, if the other selectors match too. */
static int stop_if_selected(const struct selection *selection, struct open_position *open,
                            struct error *error)
{
    struct replay *job = selection->job;
    bool selects =
        !open_is_discarded(open) && open->outranks < job->id && replay_awaits(job, open->position);
    int rc = 0;
    if (selects && failure_filter_is_set(job->request.failure))
        rc = selects_failure(selection, open, &selects, error);
    if (rc == 0 && selects && looks_at_messages(job))
        rc = selects_message(selection, open->position, &selects, error);
    if (rc != 0 || !selects)
        return rc;
    open->discarded_ms = selection->store->global.clock_ms;
    open->outranks = job->id;
    open->is_counted = selection->may_be_sent;
    note_stop(selection->store, selection->publisher, open);
    job->matched++;
    job->done++;
    ++*(selection->may_be_sent ? &job->ambiguous : &job->discarded);
    return 0;
}

/* The discard of an abandoned backlog ends as soon as its publisher may send again. */
static bool stops_deliveries(const struct replay *job)
{
    return job->request.action == REPLAY_DISCARD && job->request.during_pause_ms == 0 &&
           replay_is_selecting(job);
}

int stop_by_discard(struct store *store, struct publisher_state *publisher, struct replay *job,
                    struct error *error)
{
    struct progress *progress = &publisher->progress;
    int rc = 0;
    if (store->level < FEATURE_LEVEL_STOP || !stops_deliveries(job))
        return 0;
    const struct selection selection = {store, publisher, job, filter_of_stored(job->filter), true};
    for (uint32_t i = 0; rc == 0 && i < progress->open_count; i++)
        if (discard_wants_open(job, &progress->open[i]))
            rc = stop_if_selected(&selection, &progress->open[i], error);
    filter_unref(selection.filter);
    return rc;
}

/* ---- Running discards ---- */

void stop_note_replay(struct store *store, const struct replay *job)
{
    struct running_discards *list = &store->discards;
    size_t at = 0;
    if (!list->is_loaded || job->request.action != REPLAY_DISCARD)
        return;
    while (at < list->count && list->all[at].id != job->id)
        at++;
    if (at < list->count && !stops_deliveries(job)) {
        memmove(list->all + at, list->all + at + 1, (--list->count - at) * sizeof *list->all);
    } else if (at == list->count && stops_deliveries(job)) {
        list->all = memory_grow(list->all, &list->capacity, list->count, sizeof *list->all);
        list->all[list->count++] = (struct running_discard){job->id, job->publisher_id};
    }
}

/* Leaves out damaged rows, as replay_load() does. */
static int load_discards(struct store *store, struct error *error)
{
    struct cursor cursor = {};
    int rc = cursor_open_lenient(&store->transaction, DATABASE_REPLAY, slice_of(NULL, 0), &cursor,
                                 error);
    store->discards.is_loaded = true;
    for (; rc == 0; rc = cursor_next(&cursor, error)) {
        struct replay job;
        uint32_t id;
        if (!cursor.damaged && key_read_u32(cursor.key, &id) == 0 &&
            replay_row_decode(id, cursor.content, &job) == 0)
            stop_note_replay(store, &job);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

int stop_is_discarding(struct store *store, uint32_t publisher_id, bool *ret_is_discarding,
                       struct error *error)
{
    const struct running_discards *list = &store->discards;
    *ret_is_discarding = false;
    if (store->level < FEATURE_LEVEL_STOP)
        return 0;
    int rc = list->is_loaded ? 0 : load_discards(store, error);
    for (size_t i = 0; i < list->count; i++)
        *ret_is_discarding |= list->all[i].publisher_id == publisher_id;
    return rc;
}

static int stop_opened_by(struct store *store, struct publisher_state *publisher, uint32_t id,
                          const uint64_t *positions, uint32_t count, enum delivery_state state,
                          struct error *error)
{
    struct replay job;
    int rc = replay_load(store, id, &job, error);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    const struct selection selection = {store, publisher, &job, filter_of_stored(job.filter),
                                        false};
    uint64_t matched = job.matched;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct open_position *open = progress_find_open(&publisher->progress, positions[i]);
        if (open != NULL &&
            replay_wants_at(&job, open->position, open_is_untried(open) ? DELIVERY_PENDING : state))
            rc = stop_if_selected(&selection, open, error);
    }
    filter_unref(selection.filter);
    return rc == 0 && job.matched > matched ? replay_put(store, &job, error) : rc;
}

int stop_opened(struct store *store, struct publisher_state *publisher, const uint64_t *positions,
                uint32_t count, enum delivery_state state, struct error *error)
{
    const struct running_discards *list = &store->discards;
    if (store->level < FEATURE_LEVEL_STOP || count == 0)
        return 0;
    int rc = list->is_loaded ? 0 : load_discards(store, error);
    for (size_t i = 0; rc == 0 && i < list->count; i++)
        if (list->all[i].publisher_id == publisher->id)
            rc = stop_opened_by(store, publisher, list->all[i].id, positions, count, state, error);
    return rc;
}
