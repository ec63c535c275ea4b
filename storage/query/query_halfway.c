#include "storage/query/query_halfway.h"

#include "base/bounds.h"
#include "storage/query/view.h"

/* An erasure removes the filter, which would make the replay look like one of all messages. */
static bool takes_all(const struct replay *replay)
{
    return replay_takes_all(replay) && !replay->request.is_erased;
}

static bool selects_alike(const struct replay *one, const struct replay *other)
{
    return !takes_all(other) && slice_equal(one->filter, other->filter) &&
           slice_equal(one->request.text, other->request.text);
}

/* A replay skips what another one has queued, so it repairs only if it has begun afterwards. One that
 * has stopped halfway itself takes the other's place. */
static bool repeats(const struct replay *later, const struct replay *stopped, uint64_t first)
{
    const struct replay_request *request = &later->request;
    return later->publisher_id == stopped->publisher_id && request->action == REPLAY_SEND &&
           stopped->ended_ms != 0 && later->started_ms >= stopped->ended_ms &&
           replay_wants(later, DELIVERY_DELIVERED) &&
           ((later->state != REPLAY_CANCELLED && later->discarded == 0) ||
            replay_stopped_halfway(later)) &&
           (later->from <= first || (request->from.id == 0 && !request->from.timed)) &&
           (replay_reaches_present(later) || later->upto >= stopped->upto) &&
           (takes_all(later) || selects_alike(later, stopped)) &&
           (request->key.length == 0 || slice_equal(request->key, stopped->request.key));
}

/* Finds the first stored message of the replay. Errors: ERR_NOT_FOUND if it is no mirror's, or has
 * none. */
static int find_first(struct view *view, const struct replay *replay, struct log_pair *ret_first,
                      uint64_t *ret_expired_upto, struct error *error)
{
    struct arena scratch = {};
    struct publisher publisher;
    struct topic topic = {};
    struct log_walk walk = {};
    int rc = view_hides(view, replay->publisher_id)
                 ? ERR_NOT_FOUND
                 : view_publisher_sealed(view, replay->publisher_id, &scratch, &publisher, error);
    if (rc == 0 && !publisher_mirrors(&publisher.options))
        rc = ERR_NOT_FOUND;
    if (rc == 0)
        rc = view_topic_sealed(view, publisher.topic_id, &scratch, &topic, error);
    if (rc == 0)
        rc = log_walk_open(&view->transaction, topic.id, replay->from, &walk, error);
    if (rc == 0)
        rc = log_walk_next(&walk, ret_first, error);
    *ret_expired_upto = topic.expired_upto;
    log_walk_close(&walk);
    arena_close(&scratch);
    return rc == ERR_END || (rc == 0 && ret_first->position > replay->upto) ? ERR_NOT_FOUND : rc;
}

/* Finds the id before the first replay that has stopped halfway. Errors: ERR_END if there is none. */
static int find_any(struct view *view, uint32_t *ret_after_id, struct error *error)
{
    enum { PAGE = 32 };
    for (*ret_after_id = 0;;) {
        struct arena scratch = {};
        struct replay *page;
        uint32_t count = 0, i = 0;
        int rc = query_replays(view, false, *ret_after_id, PAGE, &scratch, &page, &count, error);
        for (; i < count && !replay_stopped_halfway(&page[i]); i++)
            *ret_after_id = page[i].id;
        arena_close(&scratch);
        if (rc != 0 || i < PAGE)
            return rc == 0 && i == count ? ERR_END : rc;
    }
}

int query_halfway(struct view *view, struct arena *arena, struct halfway **ret_all,
                  uint32_t *ret_count, struct error *error)
{
    struct replay *all;
    uint32_t after_id, count = 0;
    *ret_count = 0;
    int rc = find_any(view, &after_id, error);
    if (rc == 0)
        rc = query_replays(view, false, after_id, 2 * BOUND_REPLAYS, arena, &all, &count, error);
    if (rc != 0)
        return rc == ERR_END ? 0 : rc;
    *ret_all = arena_take(arena, count * sizeof **ret_all);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        const struct replay_request *request = &all[i].request;
        struct log_pair first;
        uint64_t expired_upto;
        if (!replay_stopped_halfway(&all[i]))
            continue;
        rc = find_first(view, &all[i], &first, &expired_upto, error);
        bool shows = rc == 0;
        for (uint32_t k = i + 1; shows && k < count; k++)
            shows = !repeats(&all[k], &all[i], first.position);
        /* A replay from a message before the removed ones would be refused. */
        bool has_start = (request->from.id != 0 || request->from.timed) && shows &&
                         first.position > expired_upto;
        if (shows)
            (*ret_all)[(*ret_count)++] = (struct halfway){all[i], has_start ? first.id : 0};
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}
