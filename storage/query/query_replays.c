/* Queries single replays and lists of them. */
#include "storage/query/query.h"

#include "storage/query/query_replay.h"
#include "storage/query/view.h"

static int replay_take(const struct cursor *at, struct arena *arena, struct replay *ret_replay,
                       struct error *error)
{
    uint32_t id;
    int rc = key_read_u32(at->key, &id);
    if (rc == 0)
        rc = replay_row_decode(id, at->content, ret_replay);
    if (rc != 0)
        return record_error(error, rc, DATABASE_REPLAY, at->key);
    ret_replay->filter = arena_copy(arena, ret_replay->filter);
    ret_replay->asked_by = arena_copy(arena, ret_replay->asked_by);
    ret_replay->request.key = arena_copy(arena, ret_replay->request.key);
    ret_replay->request.text = arena_copy(arena, ret_replay->request.text);
    return 0;
}

int query_replay(struct view *view, uint32_t id, struct arena *arena, struct replay *ret,
                 struct error *error)
{
    struct key key = key_of_u32(id);
    struct slice content;
    int rc = record_get(&view->transaction, DATABASE_REPLAY, key_slice(&key), &content, error);
    if (rc == ERR_NOT_FOUND)
        return error_set(error, rc, "replay %u: %s", id, error_text(rc));
    struct cursor at = {.key = key_slice(&key), .content = content};
    return rc == 0 ? replay_take(&at, arena, ret, error) : rc;
}

int query_replays(struct view *view, bool running, uint32_t after_id, uint32_t limit,
                  struct arena *arena, struct replay **ret, uint32_t *ret_count,
                  struct error *error)
{
    struct replay *list = arena_take(arena, limit * sizeof *list);
    struct cursor cursor = {0};
    struct key from = key_of_u32(after_id + 1);
    uint32_t count = 0;
    int rc = after_id == UINT32_MAX ? ERR_END : 0;
    if (rc == 0)
        rc = cursor_open_at(&view->transaction, DATABASE_REPLAY, key_slice(&from), &cursor, error);
    while (rc == 0 && count < limit) {
        struct replay *replay = &list[count];
        rc = replay_take(&cursor, arena, replay, error);
        if (rc == 0 && (!running || replay_is_selecting(replay) || replay->reverting))
            count++;
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    if (rc != 0 && rc != ERR_END)
        return rc;
    *ret = list;
    *ret_count = count;
    return 0;
}

static int need_add(struct view *view, const struct cursor *at, struct replay_needs *needs,
                    struct error *error)
{
    struct arena scratch = {0};
    struct replay replay = {0};
    struct publisher publisher;
    int rc = replay_take(at, &scratch, &replay, error);
    if (rc == 0 && replay_is_selecting(&replay) && replay_repeats_settled(&replay)) {
        rc = view_publisher(view, replay.publisher_id, &scratch, &publisher, error);
        if (rc == 0)
            needs->all[needs->count++] =
                (struct replay_need){replay.id, publisher.topic_id, replay.cursor, replay.upto};
    }
    arena_close(&scratch);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* A damaged replay must not keep retention from making space. */
int query_replay_needs(struct view *view, struct arena *arena, struct replay_needs *ret,
                       struct error *error)
{
    struct cursor cursor = {0};
    struct replay_needs needs = {0};
    int rc = record_count(&view->transaction, DATABASE_REPLAY, &needs.rows, error);
    needs.all = arena_take(arena, (needs.rows + 1) * sizeof *needs.all);
    if (rc == 0)
        rc = cursor_open_lenient(&view->transaction, DATABASE_REPLAY, slice_of(NULL, 0), &cursor,
                                 error);
    while (rc == 0 && needs.count < needs.rows) {
        rc = cursor.damaged ? 0 : need_add(view, &cursor, &needs, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    if (rc != 0 && rc != ERR_END)
        return rc;
    *ret = needs;
    return 0;
}

/* ---- Lists ---- */

/* Adds what the list needs of the publisher. The topic's name stays empty if that was deleted. */
static int add_publisher(struct view *view, uint32_t publisher_id, struct arena *arena,
                         struct replay_view *added, uint64_t *ret_in_flight_max,
                         struct error *error)
{
    struct publisher publisher;
    struct topic topic;
    struct arena scratch = {0};
    int rc = view_publisher(view, publisher_id, &scratch, &publisher, error);
    if (rc == 0)
        rc = view_topic(view, publisher.topic_id, &scratch, &topic, error);
    added->topic = rc == 0 ? arena_copy(arena, topic.options.name) : slice_of(NULL, 0);
    added->is_mirrors = rc == 0 && publisher_mirrors(&publisher.options);
    *ret_in_flight_max = rc == 0 ? publisher_in_flight_max(&publisher.options) : 0;
    arena_close(&scratch);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Counts the open deliveries that have the replay's mark. */
static int count_stopped(struct view *view, struct replay_view *added, struct error *error)
{
    const struct replay *replay = &added->replay;
    struct progress progress = {0};
    bool may_have = replay->request.action == REPLAY_DISCARD
                        ? replay->ambiguous > 0
                        : replay->state == REPLAY_CANCELLED && replay->done < replay->matched;
    int rc = may_have && added->topic.length > 0
                 ? view_progress(view, replay->publisher_id, &progress, error)
                 : 0;
    added->in_flight = 0;
    for (uint32_t i = 0; rc == 0 && i < progress.open_count; i++) {
        const struct open_position *open = &progress.open[i];
        added->in_flight +=
            open->cancelled_id == replay->id || (open->is_counted && open->outranks == replay->id);
    }
    progress_close(&progress);
    return rc;
}

/* Completes the page's next replay, and adds it if the query selects it. The publisher is read only
 * for a running replay, because its counts may take milliseconds. It exists then, because deleting
 * a publisher cancels its replays. */
static int page_add(struct view *view, const struct replay_query *query, struct arena *arena,
                    struct replay_page *page, struct error *error)
{
    struct replay_view *added = &page->replays[page->count];
    const struct replay *replay = &added->replay;
    struct publisher_view *publisher = &page->publishers[page->publisher_count];
    bool runs = replay->state == REPLAY_RUNNING;
    if ((query->publisher_id != 0 && replay->publisher_id != query->publisher_id) ||
        (query->states != 0 && (query->states >> replay->state & 1u) == 0))
        return 0;
    uint64_t in_flight_max;
    int rc = add_publisher(view, replay->publisher_id, arena, added, &in_flight_max, error);
    if (rc != 0 || (query->reach.length > 0 && !text_list_has(query->reach, added->topic)))
        return rc;
    rc = count_stopped(view, added, error);
    if (added->in_flight > in_flight_max)
        added->in_flight = (uint32_t)in_flight_max;
    if (rc == 0 && runs)
        rc = query_publisher(view, replay->publisher_id, arena, publisher, error);
    if (rc != 0)
        return rc;
    page->count++;
    page->publisher_count += runs;
    return 0;
}

int query_replay_page(struct view *view, const struct replay_query *query, struct arena *arena,
                      struct replay_page *ret_page, struct error *error)
{
    struct cursor cursor = {0};
    struct key from = key_of_u32(query->before == 0 ? UINT32_MAX : query->before - 1);
    struct replay_page page = {.replays = arena_take(arena, query->limit * sizeof *page.replays),
                               .publishers =
                                   arena_take(arena, query->limit * sizeof *page.publishers)};
    int rc = cursor_open(&view->transaction, DATABASE_REPLAY, &cursor, error);
    if (rc == 0)
        rc = cursor_seek_back(&cursor, key_slice(&from), error);
    size_t full = arena->total + BOUND_PAGE_BYTES;
    for (uint32_t looks = 0; rc == 0; looks++) {
        struct replay *replay = &page.replays[page.count].replay;
        if (page.count == query->limit || looks == BOUND_READ_RECORDS || arena->total >= full) {
            page.next = get_key_u32(cursor.key.data) + 1;
            break;
        }
        rc = replay_take(&cursor, arena, replay, error);
        if (rc == 0)
            rc = page_add(view, query, arena, &page, error);
        if (rc == 0)
            rc = cursor_previous(&cursor, error);
    }
    cursor_close(&cursor);
    if (rc != 0 && rc != ERR_END)
        return rc;
    *ret_page = page;
    return 0;
}
