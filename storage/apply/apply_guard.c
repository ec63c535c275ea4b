#include "storage/apply/apply_guard.h"

#include "storage/tables/log_walk.h"
#include "storage/tables/position.h"

/* Far more than a publisher passes between a check and its command. Beyond it, a guard fails. */
enum { LOOKS_MAX = 8192 };

/* Nothing passes a message that waits, so the first one of the key that waits or was sent decides. */
static int has_sent(struct store *store, struct publisher_state *publisher, uint64_t from,
                    const struct message_place *place, bool *ret_sent, struct error *error)
{
    bool is_strict = publisher->ordering == ORDERING_STRICT;
    struct log_walk walk = {0};
    struct log_pair pair;
    int rc = log_walk_open(&store->transaction, publisher->topic_id, from, &walk, error);
    for (uint32_t looks = 1; rc == 0 && !*ret_sent; looks++) {
        enum delivery_state state = DELIVERY_FILTERED;
        uint64_t own = 0;
        rc = log_walk_next(&walk, &pair, error);
        if (rc != 0 || pair.position >= publisher->progress.next)
            break;
        rc = message_key(&store->transaction, pair.id, &own, error);
        if (rc == 0 && (is_strict || own == place->key))
            rc = delivery_state_at(store, publisher, pair.position, own, &state, error);
        bool is_later = pair.position > place->position;
        if (state == DELIVERY_PENDING || state == DELIVERY_RETRYING) {
            *ret_sent = is_later && progress_find_open(&publisher->progress, pair.position) != NULL;
            break;
        }
        *ret_sent = looks == LOOKS_MAX ||
                    (is_later && (state == DELIVERY_DELIVERED || state == DELIVERY_AMBIGUOUS));
    }
    log_walk_close(&walk);
    bool is_lost = record_is_lost(&store->transaction, rc);
    *ret_sent |= is_lost;
    return rc == ERR_END || is_lost ? 0 : rc;
}

int retry_guards_check(struct store *store, struct slice guards, const struct message_place *place,
                       int *ret_code, struct error *error)
{
    struct retry_guard guard;
    bool sent = false;
    int rc = 0;
    while (rc == 0 && !sent && retry_guard_next(&guards, &guard)) {
        struct publisher_state *publisher = machine_publisher(store, guard.publisher_id);
        if (publisher != NULL && publisher->mirrors)
            rc = has_sent(store, publisher, guard.unsent_from, place, &sent, error);
    }
    if (sent)
        *ret_code = ERR_OUTDATED;
    return rc;
}
