#include "storage/apply/apply_turn.h"

#include "storage/tables/delivery_row.h"
#include "storage/tables/sequence.h"

#include <sys/param.h>

int turn_is_behind(struct store *store, const struct publisher_state *publisher, uint64_t position,
                   uint64_t key, bool *ret_behind, struct error *error)
{
    uint64_t behind;
    int rc = delivery_row_first_behind(&store->transaction, publisher->id, key, 0, &behind, error);
    *ret_behind = behind != 0 && behind < position;
    return rc;
}

static int put_behind(struct store *store, const struct publisher_state *publisher,
                      uint64_t position, struct error *error)
{
    return delivery_row_set_due(&store->transaction, machine_scratch(store), publisher->id,
                                position, DUE_BEHIND, error);
}

int turn_take(struct store *store, struct publisher_state *publisher, uint64_t position,
              const struct delivery_row *row, uint64_t first, struct error *error)
{
    const struct sequence sequence = {.transaction = &store->transaction,
                                      .progress = &publisher->progress,
                                      .topic_id = publisher->topic_id,
                                      .publisher_id = publisher->id};
    struct delivery_row other;
    uint64_t behind;
    if (store->level < FEATURE_LEVEL_ORDERED_REPLAY || publisher->ordering == ORDERING_NONE ||
        row->due_ms == DUE_BEHIND)
        return 0;
    int rc =
        delivery_row_first_behind(&store->transaction, publisher->id, row->key, 0, &behind, error);
    if (rc == 0 && behind != 0 && behind < position)
        return put_behind(store, publisher, position, error);
    if (rc == 0 && first == 0)
        rc = sequence_neighbour(&sequence, position, row->key, &first, error);
    if (rc != 0 || first == 0)
        return rc;
    rc = delivery_row_get(&store->transaction, publisher->id, first, &other, error);
    if (rc != 0)
        return rc == ERR_NOT_FOUND || record_is_lost(&store->transaction, rc) ? 0 : rc;
    /* Without a replay or a new order, only the few that were sent together wait, and each keeps its time. */
    if (behind == 0 && row->replay_id == 0 && other.replay_id == 0 &&
        publisher->progress.reorder_from == 0)
        return 0;
    return put_behind(store, publisher, MAX(position, first), error);
}

/* The delivery becomes due as of the time when it began to wait. So a replay's messages of all keys
 * are read roughly in the topic's order. */
int turn_pass(struct store *store, const struct publisher_state *publisher, uint64_t key,
              uint64_t *first, struct error *error)
{
    struct transaction *transaction = &store->transaction;
    struct delivery_row row;
    uint64_t next = 0;
    int rc;
    if (store->level < FEATURE_LEVEL_ORDERED_REPLAY)
        return 0;
    do {
        rc = delivery_row_first_behind(transaction, publisher->id, key, next + 1, &next, error);
        if (rc != 0 || next == 0 || (*first != 0 && *first < next))
            return rc;
        rc = delivery_row_get(transaction, publisher->id, next, &row, error);
    } while (record_is_lost(transaction, rc));
    *first = next;
    return rc != 0 ? rc
                   : delivery_row_set_due(transaction, machine_scratch(store), publisher->id, next,
                                          MIN(row.since_ms, store->proposed_ms), error);
}
