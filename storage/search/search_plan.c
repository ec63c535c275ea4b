/* Chooses the streams that a search reads. Together they hold every message that can match.
 *
 *     condition                streams
 *     a term of the index      its runs in each part; after `upto` the recent terms, or else the
 *                              streams of the other conditions
 *     a state with an index    `exs` and the open positions of each publisher
 *     an error                 `exc` of each publisher
 *     scheduled                `sid` of each topic
 *     another state            the log, between the publishers' cursors
 *     a topic                  its log
 *     none of these            all messages
 *
 * Among several terms and a state, the plan takes the one with the lowest estimate.
 *
 * Positions are ids, except for scheduled messages. Those are found in `sid` while they wait, and
 * later in `spos` or, for one topic, in the index. So these streams accompany every stream of
 * positions. */
#include "search_internal.h"

#include "storage/tables/blocked.h"
#include "storage/tables/recent_terms.h"

#include <math.h>
#include <sys/param.h>

static int scope_find(struct search *search, struct search_scope *scope, struct error *error)
{
    const struct message_query *query = search->query;
    uint32_t *all = NULL;
    *scope = (struct search_scope){.topics = &search->topic_id, .count = 1};
    if (search->topic_id != 0)
        return 0;
    if (query->reach != NULL) {
        scope->topics = query->reach;
        scope->count = query->reach_count;
        return 0;
    }
    int rc = view_ids(search->view, DATABASE_TOPIC, 0, BOUND_SEARCH_TOPICS + 1, &search->arena,
                      &all, &scope->count, error);
    scope->topics = all;
    scope->too_many = scope->count > BOUND_SEARCH_TOPICS;
    return rc;
}

/* ---- Streams ---- */

static const struct key no_prefix = {.length = 0};

uint64_t search_from(const struct message_query *query)
{
    return query->cursor.id == 0 && !query->oldest_first ? UINT64_MAX : query->cursor.id;
}

int search_add(struct search *search, enum stream_kind kind, enum database database,
               struct key prefix, uint64_t floor, uint64_t ceiling, struct error *error)
{
    struct stream stream = {.kind = kind,
                            .prefix = prefix,
                            .floor = floor > search->first_id ? floor : search->first_id,
                            .ceiling = ceiling < search->last_id ? ceiling : search->last_id};
    return streams_add(&search->streams, &search->view->transaction, &search->arena, &stream,
                       database, search_from(search->query), error);
}

static int add_scheduled(struct search *search, const struct search_scope *scope,
                         struct error *error)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < scope->count; i++)
        rc = search_add(search, STREAM_NUMBERS, DATABASE_SCHEDULED_ID, key_of_u32(scope->topics[i]),
                        0, UINT64_MAX, error);
    return rc;
}

static int add_recent(struct search *search, struct recent_found found, struct error *error)
{
    const struct stream stream = {.kind = STREAM_IDS,
                                  .floor = found.after_id + 1,
                                  .ceiling = search->last_id,
                                  .ids = found.ids,
                                  .id_count = found.count};
    return streams_add(&search->streams, NULL, &search->arena, &stream, DATABASE_MESSAGE,
                       search_from(search->query), error);
}

/* Adds the messages that were scheduled and released, whose position is not their id. `spos` has
 * those of all topics, so one topic uses it only between the index and the recent terms. */
static int add_released(struct search *search, struct error *error)
{
    const struct search_scope topic = {.topics = &search->topic_id, .count = 1};
    struct search_choice later = {.hash = term_hash(SEARCH_LATER, slice_text(""), slice_text(""))};
    if (search->topic_id == 0 || search->index->upto == 0)
        return search_add(search, STREAM_NUMBERS, DATABASE_RELEASED, no_prefix, 0, UINT64_MAX,
                          error);
    int rc = search_add_later(search, topic.topics, topic.count, error);
    if (rc == 0)
        rc = search_find_recent(search, &topic, &later, error);
    if (rc == 0)
        rc = add_recent(search, later.recent, error);
    return rc == 0 ? search_add(search, STREAM_NUMBERS, DATABASE_RELEASED, no_prefix,
                                search->index->upto + 1, later.recent.after_id, error)
                   : rc;
}

/* ---- By state ---- */

static const uint32_t states_indexed = 1u << DELIVERY_RETRYING | 1u << DELIVERY_DEAD |
                                       1u << DELIVERY_AMBIGUOUS | 1u << DELIVERY_DISCARDED;
/* The states of positions that a publisher has examined. */
static const uint32_t states_examined = 1u << DELIVERY_RETRYING | 1u << DELIVERY_DEAD |
                                        1u << DELIVERY_AMBIGUOUS | 1u << DELIVERY_DELIVERED |
                                        1u << DELIVERY_FILTERED;

static bool has_index(const struct message_query *query)
{
    return query->states != 0 && (query->states & ~states_indexed) == 0;
}

static int add_open(struct search *search, const struct progress *progress, struct error *error)
{
    struct stream stream = {.kind = STREAM_OPEN,
                            .floor = search->first_id,
                            .ceiling = search->last_id,
                            .progress = progress};
    return streams_add(&search->streams, &search->view->transaction, &search->arena, &stream,
                       DATABASE_PROGRESS, search_from(search->query), error);
}

/* Adds the deliveries in these indexed states, and open retries, which are not indexed. */
static int add_states(struct search *search, uint32_t states, struct error *error)
{
    int rc = 0;
    for (uint32_t i = 0; i < search->publisher_count; i++) {
        const struct search_publisher *publisher = &search->publishers[i];
        for (uint32_t state = 0; rc == 0 && state <= DELIVERY_FILTERED; state++) {
            struct key prefix = key_of_u32(publisher->id);
            key_u8(&prefix, (uint8_t)state);
            bool has_pending = state == DELIVERY_RETRYING && publisher->progress.unsent > 0 &&
                               (search->query->states >> DELIVERY_PENDING & 1u) != 0;
            if (has_pending || (states >> state & 1u) != 0)
                rc = search_add(search, STREAM_NUMBERS, DATABASE_DELIVERY_STATE, prefix, 0,
                                UINT64_MAX, error);
        }
        if (rc == 0 && (states >> DELIVERY_RETRYING & 1u) != 0)
            rc = add_open(search, &publisher->progress, error);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* Adds all deliveries that have a row; no others have failed. */
static int add_failed(struct search *search, struct error *error)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < search->publisher_count; i++)
        rc = search_add(search, STREAM_NUMBERS, DATABASE_DELIVERY,
                        key_of_u32(search->publishers[i].id), 0, UINT64_MAX, error);
    return rc;
}

/* ---- By topic ---- */

/* Finds the range of positions at which the publisher may have a delivery in one of the states (0:
 * any). */
static int narrow(struct search *search, const struct search_publisher *publisher, uint32_t states,
                  uint64_t *ret_floor, uint64_t *ret_ceiling, struct error *error)
{
    const struct progress *progress = &publisher->progress;
    uint64_t key;
    uint64_t parked;
    *ret_floor = progress->start;
    *ret_ceiling = UINT64_MAX;
    if (states != 0 && (states & ~states_examined) == 0)
        *ret_ceiling = progress->next - 1;
    if (states != 1u << DELIVERY_PENDING)
        return 0;
    *ret_floor = progress->next;
    if (progress->open_count > 0 && progress->open[0].position < *ret_floor)
        *ret_floor = progress->open[0].position;
    if (progress->parked == 0)
        return 0;
    int rc = blocked_first(&search->view->transaction, publisher->id, &key, &parked, error);
    if (rc == 0 && parked < *ret_floor)
        *ret_floor = parked;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Finds that range for all publishers of the topic. */
static int narrow_topic(struct search *search, uint32_t topic_id, uint32_t states,
                        uint64_t *ret_floor, uint64_t *ret_ceiling, struct error *error)
{
    *ret_floor = UINT64_MAX;
    *ret_ceiling = 0;
    for (uint32_t i = 0; i < search->publisher_count; i++) {
        uint64_t floor;
        uint64_t ceiling;
        if (search->publishers[i].topic_id != topic_id)
            continue;
        int rc = narrow(search, &search->publishers[i], states, &floor, &ceiling, error);
        if (rc != 0)
            return rc;
        *ret_floor = floor < *ret_floor ? floor : *ret_floor;
        *ret_ceiling = ceiling > *ret_ceiling ? ceiling : *ret_ceiling;
    }
    return 0;
}

/* Adds all positions at which a delivery may be in one of the states (0: any). */
static int add_logs(struct search *search, const struct search_scope *scope, uint32_t states,
                    struct error *error)
{
    bool asks = search_asks_deliveries(search->query);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < scope->count; i++) {
        uint64_t floor = 0;
        uint64_t ceiling = UINT64_MAX;
        if (asks)
            rc = narrow_topic(search, scope->topics[i], states, &floor, &ceiling, error);
        if (rc == 0)
            rc = search_add(search, STREAM_LOG, DATABASE_LOG, key_of_u32(scope->topics[i]), floor,
                            ceiling, error);
    }
    return rc;
}

/* ---- The plan ---- */

static uint64_t in_states(const struct search *search)
{
    uint32_t states = search->query->states;
    uint64_t count = 0;
    for (uint32_t i = 0; i < search->publisher_count; i++) {
        const struct progress *progress = &search->publishers[i].progress;
        if ((states >> DELIVERY_RETRYING & 1u) != 0)
            count += progress->retrying + progress->open_count;
        if ((states >> DELIVERY_DEAD & 1u) != 0)
            count += progress->dead;
        if ((states >> DELIVERY_AMBIGUOUS & 1u) != 0)
            count += progress->ambiguous;
        if ((states >> DELIVERY_DISCARDED & 1u) != 0)
            count += progress->discarded;
    }
    return count;
}

/* Adds streams for the states: their index if they have one, else the part of the log in which they
 * may lie. If that is nearly the whole log, the index is not used. */
static int plan_states(struct search *search, const struct search_scope *scope, struct error *error)
{
    uint32_t states = search->query->states;
    uint32_t scheduled = states & 1u << DELIVERY_SCHEDULED;
    uint32_t logged = states & ~states_indexed & ~scheduled;
    int rc = 0;
    if (states == 0 || (logged & ~(1u << DELIVERY_PENDING)) != 0)
        logged = states & ~scheduled;
    else
        rc = add_states(search, states & states_indexed, error);
    if (rc == 0 && (states == 0 || logged != 0))
        rc = add_logs(search, scope, logged, error);
    if (rc == 0 && (states == 0 || scheduled != 0))
        rc = add_scheduled(search, scope, error);
    return rc != 0 || (states != 0 && states == scheduled) ? rc : add_released(search, error);
}

static int plan_rest(struct search *search, const struct search_scope *scope, struct error *error)
{
    const struct message_query *query = search->query;
    bool all = search->topic_id == 0 && query->reach == NULL;
    if (failure_filter_is_set(query->failure) && !has_index(query)) {
        int rc = add_failed(search, error);
        return rc == 0 ? add_released(search, error) : rc;
    }
    if (!has_index(query) && (scope->too_many || (all && !search_asks_deliveries(query))))
        return search_add(search, STREAM_BODIES, DATABASE_MESSAGE, no_prefix, 0, UINT64_MAX, error);
    return plan_states(search, scope, error);
}

static int plan_unindexed(struct search *search, const struct search_scope *scope,
                          const struct search_choice *choice, struct error *error)
{
    uint64_t first_id = search->first_id;
    uint64_t last_id = search->last_id;
    int rc = 0;
    search->first_id = MAX(first_id, search->index->upto + 1);
    if (choice->pointer.length == 0) {
        rc = add_recent(search, choice->recent, error);
        search->last_id = MIN(last_id, choice->recent.after_id);
    }
    if (rc == 0)
        rc = plan_rest(search, scope, error);
    search->first_id = first_id;
    search->last_id = last_id;
    return rc;
}

int search_plan(struct search *search, struct error *error)
{
    struct search_scope scope;
    struct search_choice choice = {.estimate = has_index(search->query) ? (double)in_states(search)
                                                                        : INFINITY};
    int rc = scope_find(search, &scope, error);
    if (rc == 0 && search->index->upto > 0 && !scope.too_many)
        rc = search_choose_term(search, &scope, &choice, error);
    if (rc != 0)
        return rc;
    if (!choice.found)
        return plan_rest(search, &scope, error);
    rc = search_add_choice(search, &scope, &choice, error);
    return rc == 0 ? plan_unindexed(search, &scope, &choice, error) : rc;
}
