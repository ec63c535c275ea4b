/* The naive model's answers to wide questions: lists of messages, and why one of them is where it
 * is. */
#include "naive.h"

#include <stdio.h>

/* ---- Lists ---- */

static enum delivery_state state_of(const struct naive_cell *cell, enum naive_status shown)
{
    static const enum delivery_state states[NAIVE_STATUSES] = {
        [NAIVE_UNSEEN] = DELIVERY_PENDING,      [NAIVE_OPEN] = DELIVERY_PENDING,
        [NAIVE_WAITING] = DELIVERY_RETRYING,    [NAIVE_DEAD] = DELIVERY_DEAD,
        [NAIVE_AMBIGUOUS] = DELIVERY_AMBIGUOUS, [NAIVE_DELIVERED] = DELIVERY_DELIVERED,
        [NAIVE_FILTERED] = DELIVERY_FILTERED,   [NAIVE_PARKED] = DELIVERY_PENDING,
        [NAIVE_DISCARDED] = DELIVERY_DISCARDED,
    };
    if (naive_is_unsent(cell))
        return DELIVERY_PENDING;
    return cell->status == NAIVE_OPEN && cell->attempts > 1 ? DELIVERY_RETRYING : states[shown];
}

static bool is_in(const struct message_query *query, enum delivery_state state)
{
    return query->states == 0 || (query->states >> state & 1u) != 0;
}

/* By its last failed try; nothing older than the last nine is kept. */
static bool failed_so(const struct message_query *query, const struct naive_cell *cell)
{
    const struct failure_filter *failure = &query->failure;
    if (failure->class == ATTEMPT_OK && failure->status == 0)
        return true;
    for (uint32_t i = cell->try_count; i > 0; i--) {
        const struct naive_try *try = &cell->tries[i - 1];
        if (try->class == ATTEMPT_OK || (i > 1 && cell->try_count - i >= 9))
            continue;
        return (failure->class == ATTEMPT_OK || failure->class == try->class) &&
               (failure->status == 0 || failure->status == try->status);
    }
    return false;
}

/* When that delivery was processed, or 1 when it was not but is not asked to have been; 0: it is
 * not asked for. */
static uint64_t delivery_asked(const struct naive *naive, const struct message_query *query,
                               const struct naive_message *message, uint32_t id)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    bool processed = message_query_by_processed(query);
    if (!publisher->exists || publisher->topic_id != message->topic_id ||
        (query->publisher_id != 0 && query->publisher_id != id))
        return 0;
    if (message->position == 0)
        return !processed && !failure_filter_is_set(query->failure) &&
               is_in(query, DELIVERY_SCHEDULED);
    const struct naive_cell *cell = &publisher->cells[message->position];
    if (!naive_wants(naive, id, message->position) ||
        !is_in(query, state_of(cell, naive_shown(naive, id, message->position))) ||
        !failed_so(query, cell))
        return 0;
    if (!processed)
        return 1;
    bool settled = cell->status == NAIVE_DELIVERED || cell->status == NAIVE_DEAD ||
                   cell->status == NAIVE_AMBIGUOUS || cell->status == NAIVE_DISCARDED;
    return settled && cell->since_ms >= query->processed_from_ms &&
                   (query->processed_to_ms == 0 || cell->since_ms <= query->processed_to_ms)
               ? cell->since_ms
               : 0;
}

static uint64_t asked(const struct naive *naive, const struct message_query *query,
                      const struct naive_message *message)
{
    uint64_t latest = 0;
    if (message->topic_id == 0 || message->gone ||
        (query->topic_id != 0 && message->topic_id != query->topic_id) ||
        message->received_ms < query->received_from_ms ||
        (query->received_to_ms != 0 && message->received_ms > query->received_to_ms) ||
        (query->key.length > 0 && message->key != key_hash(query->key)))
        return 0;
    bool by_message = !message_query_by_processed(query) && !failure_filter_is_set(query->failure);
    if (query->publisher_id == 0 && query->states == 0 && by_message)
        return 1;
    if ((query->states >> DELIVERY_SCHEDULED & 1u) != 0 && message->position == 0)
        return by_message && (query->publisher_id == 0 ||
                              naive->publishers[query->publisher_id].topic_id == message->topic_id);
    bool alone = by_message && message->cancelled && query->publisher_id == 0;
    for (uint32_t id = 1; id <= naive->publisher_count; id++) {
        uint64_t ms = delivery_asked(naive, query, message, id);
        latest = ms > latest ? ms : latest;
        alone =
            alone && !(naive->publishers[id].exists && naive_wants(naive, id, message->position));
    }
    return alone ? is_in(query, DELIVERY_DISCARDED) : latest;
}

static struct search_cursor place_of(const struct naive *naive, const struct message_query *query,
                                     uint64_t id)
{
    const struct naive_message *message = &naive->messages[id];
    uint64_t ms = asked(naive, query, message);
    if (ms == 0)
        return (struct search_cursor){0};
    return message_query_by_processed(query)
               ? (struct search_cursor){.ms = ms, .id = message->position}
               : (struct search_cursor){.id = id};
}

static bool is_below(struct search_cursor a, struct search_cursor b)
{
    return a.ms != b.ms ? a.ms < b.ms : a.id < b.id;
}

static struct search_cursor next_above(const struct naive *naive, const struct message_query *query,
                                       struct search_cursor after, uint64_t *ret_id)
{
    for (uint64_t id = after.id + 1; id <= naive->sequence; id++) {
        if (place_of(naive, query, id).id == 0)
            continue;
        *ret_id = id;
        return (struct search_cursor){.id = id};
    }
    return (struct search_cursor){0};
}

struct search_cursor naive_list_next(const struct naive *naive, const struct message_query *query,
                                     struct search_cursor before, uint64_t *ret_id)
{
    struct search_cursor highest = {0};
    if (query->oldest_first)
        return next_above(naive, query, before, ret_id);
    for (uint64_t id = naive->sequence; id > 0; id--) {
        struct search_cursor place = place_of(naive, query, id);
        if (place.id == 0 || !is_below(place, before) || !is_below(highest, place))
            continue;
        highest = place;
        *ret_id = id;
        if (place.ms == 0)
            break; /* The others are below. */
    }
    return highest;
}

/* ---- Explain ---- */

static uint64_t earlier(uint64_t least, uint64_t position)
{
    return least == 0 || position < least ? position : least;
}

/* What a replay has queued under a strict order keeps that order. */
static bool is_strict(const struct naive *naive, uint32_t id, uint64_t key)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    for (uint64_t p = 1; publisher->ordering == ORDERING_KEY && key != 0 && p <= naive->sequence;
         p++) {
        const struct naive_cell *cell = &publisher->cells[p];
        if (naive_wants(naive, id, p) && cell->status == NAIVE_WAITING && cell->ordered &&
            cell->key == 0 && cell->replay_id != 0)
            return true;
    }
    return publisher->ordering == ORDERING_STRICT;
}

/* The first one below `position` that holds it up; 0: none. */
static uint64_t blocker(const struct naive *naive, uint32_t id, uint64_t position, uint64_t key)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    bool strict = is_strict(naive, id, key);
    bool block = publisher->on_poison == POISON_BLOCK;
    uint64_t least = 0;
    if (publisher->ordering == ORDERING_NONE || (!strict && key == 0))
        return 0;
    for (uint64_t p = 1; p < position; p++) {
        const struct naive_cell *cell = &publisher->cells[p];
        if (!naive_wants(naive, id, p))
            continue;
        bool mine = strict || (cell->ordered && cell->key == key);
        bool held = cell->ordered && mine &&
                    (cell->status == NAIVE_OPEN || cell->status == NAIVE_WAITING ||
                     (cell->status == NAIVE_AMBIGUOUS && block));
        bool parked =
            cell->status == NAIVE_PARKED && (strict || naive->messages[naive->at[p]].key == key);
        if (held || parked)
            least = earlier(least, p);
    }
    return least;
}

static enum explain_reason waiting_reason(const struct naive *naive, uint32_t id, uint64_t position,
                                          uint64_t key, uint64_t now_ms, uint64_t *ret_blocker)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    const struct naive_cell *cell = &publisher->cells[position];
    if (cell->status == NAIVE_OPEN)
        return REASON_IN_FLIGHT;
    if (publisher->paused)
        return REASON_PAUSED;
    if (publisher->circuit == CIRCUIT_OPEN)
        return REASON_CIRCUIT_OPEN;
    if (publisher->throttled_until_ms > now_ms)
        return REASON_RETRY_AFTER;
    if (cell->status != NAIVE_WAITING || cell->ordered)
        *ret_blocker = blocker(naive, id, position, key);
    if (*ret_blocker != 0)
        return is_strict(naive, id, key) ? REASON_WAITING_FOR_ORDER : REASON_WAITING_FOR_KEY;
    if (publisher->held_from != 0 &&
        (cell->status != NAIVE_WAITING || (cell->ordered && position >= publisher->held_from)))
        return REASON_WAITING_FOR_ORDER;
    if (cell->status == NAIVE_WAITING && cell->is_deferred)
        return REASON_WAITING_FOR_URL;
    return cell->status == NAIVE_WAITING && cell->due_ms > now_ms ? REASON_BACKING_OFF
                                                                  : REASON_QUEUED;
}

enum explain_reason naive_explain(const struct naive *naive, uint64_t id, uint32_t publisher_id,
                                  uint64_t now_ms, uint64_t *ret_blocker)
{
    const struct naive_message *message = &naive->messages[id];
    const struct naive_publisher *publisher = &naive->publishers[publisher_id];
    *ret_blocker = 0;
    if (message->position == 0)
        return REASON_SCHEDULED;
    if (message->position < publisher->start)
        return REASON_BEFORE_FROM_NOW;
    switch (naive_shown(naive, publisher_id, message->position)) {
    case NAIVE_DEAD:
        return REASON_DEAD;
    case NAIVE_AMBIGUOUS:
        return REASON_AMBIGUOUS;
    case NAIVE_DELIVERED:
        return REASON_DELIVERED;
    case NAIVE_FILTERED:
        return REASON_FILTERED;
    case NAIVE_DISCARDED:
        return REASON_DISCARDED;
    default:
        return waiting_reason(naive, publisher_id, message->position, message->key, now_ms,
                              ret_blocker);
    }
}
