/* Finds the messages that a new replay would leave out, because another replay has queued them. They
 * are then not sent at all if that other replay is cancelled. */
#include "storage/query/query_replay.h"

#include "storage/query/search_stream.h"
#include "storage/query/view.h"
#include "storage/tables/delivery_row.h"
#include "storage/tables/search_field.h"

struct search {
    struct view *view;
    const struct replay *replay;
    struct filter *filter;
    struct progress progress;
    struct streams candidates; /* The positions that wait for a retry, or are open. */
    struct log_walk walk;
    struct encoder readable;
    struct replay *others; /* The publisher's replays that send, and have messages left. */
    uint32_t other_count;
    uint32_t *counts; /* The selected messages that each of those holds. */
    size_t bytes;
};

static int find_others(struct search *search, struct arena *arena, struct error *error)
{
    uint64_t rows = 0;
    uint32_t count = 0;
    int rc = record_count(&search->view->transaction, DATABASE_REPLAY, &rows, error);
    if (rc == 0 && rows > 0)
        rc = query_replays(search->view, false, 0, (uint32_t)rows, arena, &search->others, &count,
                           error);
    for (uint32_t i = 0; i < count; i++) {
        const struct replay *other = &search->others[i];
        if (other->publisher_id == search->replay->publisher_id &&
            other->request.action == REPLAY_SEND &&
            (other->state == REPLAY_RUNNING || other->done < other->matched) &&
            other->from <= search->replay->upto && search->replay->from <= other->upto)
            search->others[search->other_count++] = *other;
    }
    return rc;
}

/* Returns the index of the replay that holds the delivery, or `other_count`. A cancelled replay gives
 * its waiting messages back before the new one looks, and an ordered one waits for those in flight. */
static uint32_t holder_of(struct search *search, uint64_t position)
{
    const struct replay *replay = search->replay;
    const struct open_position *open = progress_find_open(&search->progress, position);
    struct delivery_row row;
    uint32_t at = 0;
    if (delivery_row_get(&search->view->transaction, replay->publisher_id, position, &row, NULL) !=
            0 ||
        !row.revertible || !replay_wants(replay, row.former.state))
        return search->other_count;
    while (at < search->other_count && search->others[at].id != row.replay_id)
        at++;
    bool comes_back = open == NULL || (open->ordered && replay_wants(replay, DELIVERY_DELIVERED));
    return at < search->other_count && search->others[at].state != REPLAY_RUNNING && comes_back
               ? search->other_count
               : at;
}

static int look_at(struct search *search, uint64_t position, struct error *error)
{
    struct arena scratch = {};
    struct log_pair pair;
    struct message message;
    struct delivery delivery = {.publisher_id = search->replay->publisher_id};
    uint32_t holder = holder_of(search, position);
    if (holder == search->other_count)
        return 0;
    int rc = log_walk_skip(&search->walk, position, error);
    if (rc == 0)
        rc = log_walk_next(&search->walk, &pair, error);
    if (rc == 0)
        rc = view_message_to_deliver(search->view, pair.id, NULL, &message, error);
    if (rc != 0)
        return rc;
    if (replay_has_content(search->replay))
        search->bytes += message.payload.length * (1 + filter_weight(search->filter));
    if (!replay_asks_for(search->replay, &message, &search->readable) ||
        !filter_match(search->filter, message.attributes, message.payload))
        return 0;
    rc = view_derive(search->view, &search->progress, position, &message, &scratch, &delivery,
                     error);
    search->counts[holder] += failure_filter_match(search->replay->request.failure, &delivery);
    arena_close(&scratch);
    return rc;
}

static int open_candidates(struct search *search, uint32_t topic_id, struct arena *arena,
                           struct error *error)
{
    const struct replay *replay = search->replay;
    struct transaction *transaction = &search->view->transaction;
    struct stream waiting = {.kind = STREAM_NUMBERS,
                             .prefix = key_of_u32(replay->publisher_id),
                             .ceiling = replay->upto};
    const struct stream open = {
        .kind = STREAM_OPEN, .progress = &search->progress, .ceiling = replay->upto};
    uint64_t after = replay->from == 0 ? 0 : replay->from - 1;
    key_u8(&waiting.prefix, DELIVERY_RETRYING);
    int rc = view_progress(search->view, replay->publisher_id, &search->progress, error);
    if (rc == 0)
        rc = log_walk_open(transaction, topic_id, replay->from, &search->walk, error);
    if (rc == 0)
        rc = streams_add(&search->candidates, transaction, arena, &waiting, DATABASE_DELIVERY_STATE,
                         after, error);
    return rc == 0 ? streams_add(&search->candidates, transaction, arena, &open,
                                 DATABASE_DELIVERY_STATE, after, error)
                   : rc;
}

/* Returns whether the other replay may hold selected messages from this position on, now or later. */
static bool may_hold(const struct search *search, const struct replay *other, uint64_t unexamined)
{
    struct slice key = search->replay->request.key;
    bool has_other_key =
        key.length > 0 && other->request.key.length > 0 && !slice_equal(key, other->request.key);
    bool shares_state = false;
    for (enum delivery_state state = 0; state <= DELIVERY_FILTERED; state++)
        shares_state |= replay_wants(other, state) && replay_wants(search->replay, state);
    return other->state == REPLAY_RUNNING && !has_other_key && shares_state &&
           (unexamined <= other->upto ||
            (replay_is_selecting(other) && other->cursor <= search->replay->upto));
}

int query_replay_held(struct view *view, const struct replay *replay, uint32_t topic_id,
                      struct replay_held *ret_held, struct error *error)
{
    struct arena arena = {};
    struct search search = {.view = view, .replay = replay, .candidates.rising = true};
    const struct stream *top = NULL;
    *ret_held = (struct replay_held){};
    int rc = replay->request.action == REPLAY_SEND ? find_others(&search, &arena, error) : 0;
    if (rc == 0 && search.other_count > 0) {
        size_t size = search.other_count * sizeof *search.counts;
        search.counts = memset(arena_take(&arena, size), 0, size);
        search.filter = filter_of_stored(replay->filter);
        rc = open_candidates(&search, topic_id, &arena, error);
    }
    for (uint32_t looks = 0; rc == 0 && (top = streams_top(&search.candidates)) != NULL &&
                             looks < BOUND_READ_RECORDS && search.bytes < BOUND_FEED_BYTES;
         looks++) {
        rc = look_at(&search, top->number, error);
        if (rc == 0)
            rc = streams_step(&search.candidates, error);
    }
    for (uint32_t i = 0; rc == 0 && i < search.other_count; i++) {
        bool is_open_ended = may_hold(&search, &search.others[i], top ? top->number : UINT64_MAX);
        ret_held->messages += search.counts[i];
        ret_held->is_partial |= is_open_ended;
        if ((search.counts[i] > 0 || is_open_ended) && ret_held->replay_count < REPLAY_HOLDERS_MAX)
            ret_held->replay_ids[ret_held->replay_count++] = search.others[i].id;
    }
    streams_close(&search.candidates);
    log_walk_close(&search.walk);
    progress_close(&search.progress);
    encoder_close(&search.readable);
    filter_unref(search.filter);
    arena_close(&arena);
    return rc == ERR_END ? 0 : rc;
}
