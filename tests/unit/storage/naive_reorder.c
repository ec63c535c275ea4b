/* The naive model of what a change of options does to waiting messages. */
#include "naive.h"

#include "storage/apply/apply_reorder.h"

static bool is_under_way(const struct naive_cell *cell)
{
    return cell->status == NAIVE_WAITING || cell->status == NAIVE_OPEN;
}

void naive_reorder_begin(struct naive *naive, uint32_t id, const struct publisher_options *options)
{
    struct naive_publisher *publisher = &naive->publishers[id];
    bool is_stricter = publisher->ordering != options->ordering ||
                       (publisher_mirrors(options) && !publisher->mirrors);
    bool begins =
        options->collapse_seconds != 0 && publisher->filter_hash != key_hash(options->filter);
    bool needs_keys = naive->has_level_15 && publisher->ordering != options->ordering &&
                      options->ordering == ORDERING_KEY;
    for (uint64_t p = 1; is_stricter && p <= naive->sequence; p++)
        begins |= naive_wants(naive, id, p) && is_under_way(&publisher->cells[p]) &&
                  (needs_keys || !publisher->cells[p].ordered);
    if (options->ordering == ORDERING_NONE || options->ordering == ORDERING_URL)
        publisher->reorder_from = 0;
    else if (begins && naive->has_level_14 && !publisher->is_link)
        publisher->reorder_from = 1;
}

/* Returns whether the delivery has got a place. */
static bool take_place(const struct naive *naive, const struct naive_publisher *publisher,
                       struct naive_cell *cell, uint64_t key)
{
    bool lacks_key = naive->has_level_15 && publisher->ordering == ORDERING_KEY && cell->key == 0 &&
                     cell->replay_id == 0;
    if ((cell->ordered && !lacks_key) || (publisher->ordering == ORDERING_KEY && key == 0))
        return false;
    cell->ordered = true;
    cell->key = publisher->ordering == ORDERING_KEY ? key : 0;
    return true;
}

/* Returns whether a message that this one has superseded waits again. */
static bool revive(struct naive *naive, uint32_t id, uint64_t position, uint64_t key)
{
    struct naive_publisher *publisher = &naive->publishers[id];
    for (uint64_t p = position - 1; p > 0 && p >= naive->topics[publisher->topic_id].keys_from;
         p--) {
        struct naive_cell *cell = &publisher->cells[p];
        if (p < naive->topics[publisher->topic_id].expired_upto)
            return false;
        if (!naive_has(naive, id, p) || naive->messages[naive->at[p]].key != key)
            continue;
        if (cell->status != NAIVE_FILTERED)
            return false;
        if (naive_excludes(naive, id, p))
            continue;
        *cell = (struct naive_cell){.status = NAIVE_WAITING,
                                    .doubt = publisher->guarantee != AT_MOST_ONCE,
                                    .lifted = cell->lifted,
                                    .went_back = naive->has_level_15,
                                    .tries = cell->tries,
                                    .due_ms = naive->proposed_ms,
                                    .since_ms = naive->clock_ms};
        return take_place(naive, publisher, cell, key);
    }
    return false;
}

void naive_reorder_step(struct naive *naive, uint32_t id)
{
    struct naive_publisher *publisher = &naive->publishers[id];
    uint64_t p = publisher->reorder_from;
    uint32_t changes = 0;
    for (; p <= naive->sequence && changes < REORDER_CHANGES_MAX; p++) {
        struct naive_cell *cell = &publisher->cells[p];
        if (!naive_has(naive, id, p))
            continue;
        uint64_t key = naive->messages[naive->at[p]].key;
        bool waits =
            is_under_way(cell) || cell->status == NAIVE_PARKED || cell->status == NAIVE_UNSEEN;
        if (is_under_way(cell))
            changes += take_place(naive, publisher, cell, key) && cell->status == NAIVE_WAITING;
        if (waits && publisher->collapses && key != 0 && naive_excludes(naive, id, p))
            changes += revive(naive, id, p, key);
    }
    publisher->reorder_from = changes < REORDER_CHANGES_MAX ? 0 : p;
}
