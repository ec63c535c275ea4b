/* Finds how far a replay is, and what must be kept for it. */
#include "storage/query/query_replay.h"

#include "storage/query/view.h"
#include "storage/tables/delivery_row.h"

/* Users sign with the name of a token, which the system's authors cannot have. */
bool replay_is_paced(const struct replay *replay)
{
    return replay->request.action == REPLAY_SEND && token_name_is_valid(replay->asked_by);
}

/* Adds the publisher's retries that are due to *count, until that is `most`. */
static int count_due(struct view *view, uint32_t publisher_id, uint64_t now_ms, uint64_t most,
                     uint64_t *count, struct error *error)
{
    struct cursor cursor = {0};
    struct key prefix = key_of_u32(publisher_id);
    struct key last = key_of_due(publisher_id, now_ms, UINT64_MAX);
    int rc =
        cursor_open_at(&view->transaction, DATABASE_RETRY_DUE, key_slice(&prefix), &cursor, error);
    while (rc == 0 && *count < most && !key_is_after(cursor.key, key_slice(&last))) {
        ++*count;
        rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

static bool is_in_the_way(const struct replay *replay, const struct replay *discard)
{
    return replay_is_paced(replay) && discard->request.action == REPLAY_DISCARD &&
           discard->publisher_id == replay->publisher_id && discard->from <= replay->upto &&
           discard->upto >= replay->cursor;
}

int query_discard_meets_replay(struct view *view, const struct replay *job, bool *ret_meets,
                               struct error *error)
{
    struct arena arena = {0};
    struct replay *other;
    bool discards = job->request.action == REPLAY_DISCARD;
    uint32_t after = discards ? 0 : job->id, count = 0;
    int rc = 0;
    *ret_meets = false;
    while (!*ret_meets &&
           (rc = query_replays(view, true, after, 1, &arena, &other, &count, error)) == 0 &&
           count > 0 && other->id != job->id) {
        after = other->id;
        *ret_meets = discards ? is_in_the_way(other, job) : is_in_the_way(job, other);
    }
    arena_close(&arena);
    return rc;
}

/* Finds whether the replay must queue the rest at once. A topic's limit and a discard see only what
 * is queued, and whoever replays at a paused publisher may wait for the count before resuming. A
 * later pause changes nothing, because a cancel often follows it. */
static int must_hurry(struct view *view, const struct replay *replay, bool *ret_hurries,
                      struct error *error)
{
    struct arena arena = {0};
    struct publisher publisher;
    struct topic topic;
    int rc = view_publisher(view, replay->publisher_id, &arena, &publisher, error);
    if (rc == 0)
        rc = view_topic(view, publisher.topic_id, &arena, &topic, error);
    arena_close(&arena);
    if (rc != 0)
        return rc;
    *ret_hurries =
        (topic.options.max_backlog_bytes != 0 && topic.options.when_full != WHEN_FULL_REFUSE) ||
        (publisher.paused && publisher.paused_ms <= replay->started_ms);
    return *ret_hurries ? 0 : query_discard_meets_replay(view, replay, ret_hurries, error);
}

int query_replay_room(struct view *view, const struct replay *replay, uint64_t now_ms,
                      uint32_t *ret_room, struct error *error)
{
    struct progress progress;
    bool hurries = false;
    uint64_t unsettled = replay->matched - replay->done;
    uint64_t most = unsettled < BOUND_REPLAY_AHEAD ? unsettled : BOUND_REPLAY_AHEAD;
    *ret_room = BOUND_REPLAY_AHEAD;
    int rc = must_hurry(view, replay, &hurries, error);
    if (rc != 0 || hurries)
        return rc;
    rc = view_progress(view, replay->publisher_id, &progress, error);
    if (rc != 0)
        return rc;
    uint64_t queued = progress.open_count < most ? progress.open_count : most;
    progress_close(&progress);
    rc = count_due(view, replay->publisher_id, now_ms, most, &queued, error);
    *ret_room = (uint32_t)(BOUND_REPLAY_AHEAD - queued);
    return rc;
}

int query_replays_need(struct view *view, uint32_t topic_id, uint64_t *ret_position,
                       struct error *error)
{
    struct arena arena = {0};
    struct replay *replay;
    struct publisher publisher;
    uint32_t after = 0, count = 0;
    int rc = 0;
    *ret_position = UINT64_MAX;
    while (!view->has_no_replay && rc == 0 &&
           (rc = query_replays(view, true, after, 1, &arena, &replay, &count, error)) == 0 &&
           count > 0) {
        after = replay->id;
        rc = view_publisher(view, replay->publisher_id, &arena, &publisher, error);
        if (rc == 0 && publisher.topic_id == topic_id && replay->request.action == REPLAY_SEND &&
            replay->cursor < *ret_position)
            *ret_position = replay->cursor;
    }
    view->has_no_replay = rc == 0 && after == 0;
    arena_close(&arena);
    return rc;
}

int view_next_replay(struct view *view, uint32_t publisher_id, struct replay_progress *ret,
                     struct error *error)
{
    struct cursor cursor = {0};
    struct arena arena = {0};
    struct key prefix = key_of_u32(publisher_id);
    struct delivery_row row;
    struct replay replay;
    uint64_t due_ms, position;
    int rc =
        cursor_open_at(&view->transaction, DATABASE_RETRY_DUE, key_slice(&prefix), &cursor, error);
    /* A row that is lost only leaves this detail out. */
    if (rc == 0 && cursor_within(&cursor, key_slice(&prefix)) &&
        key_read_due(cursor.key, &due_ms, &position) == 0 &&
        delivery_row_get(&view->transaction, publisher_id, position, &row, NULL) == 0 &&
        row.replay_id != 0 && query_replay(view, row.replay_id, &arena, &replay, NULL) == 0)
        *ret = (struct replay_progress){
            .id = replay.id, .done = replay.done, .started_ms = replay.started_ms};
    cursor_close(&cursor);
    arena_close(&arena);
    return rc == ERR_END ? 0 : rc;
}
