/* Queries one message and its state at each publisher. */
#include "storage/model/event_type.h"
#include "storage/model/former_targets.h"
#include "storage/query/query.h"
#include "storage/query/view.h"
#include "storage/tables/position.h"

static void find_targets(struct delivery *delivery, struct slice former_targets,
                         struct arena *arena)
{
    for (uint32_t i = 0; i < delivery->history_count; i++) {
        struct slice former;
        const struct attempt *attempt = &delivery->history[i];
        delivery->targets[i] =
            attempt->started_ms != 0 &&
                    former_targets_find(former_targets, attempt->started_ms, &former)
                ? arena_copy(arena, former)
                : delivery->target;
    }
    /* Only a message that is still to be sent goes to the present one. */
    if (delivery->history_count > 0 && delivery->state != DELIVERY_PENDING &&
        delivery->state != DELIVERY_RETRYING &&
        !slice_equal(delivery->target, delivery->targets[delivery->history_count - 1])) {
        delivery->publisher_target = delivery->target;
        delivery->target = delivery->targets[delivery->history_count - 1];
    }
}

/* Sets *ret_wanted if the position is at or after the publisher's start. A scheduled message will
 * be. */
static int delivery_fill(struct view *view, uint32_t publisher_id, uint64_t position,
                         const struct message *message, struct arena *arena,
                         struct delivery *delivery, bool *ret_wanted, struct error *error)
{
    struct arena scratch = {0}; /* A page of messages has thousands of deliveries. */
    struct publisher publisher;
    struct progress progress;
    int rc = view_publisher(view, publisher_id, &scratch, &publisher, error);
    if (rc == ERR_NOT_FOUND)
        rc = error_set(error, ERR_CORRUPT, "publisher %u is missing", publisher_id);
    if (rc == 0)
        rc = view_progress(view, publisher_id, &progress, error);
    if (rc == 0) {
        *delivery = (struct delivery){
            .publisher_id = publisher_id,
            .target = arena_copy(arena, publisher_target_shown(&publisher.options, &scratch)),
            .type = publisher.options.type,
            .state = DELIVERY_SCHEDULED,
        };
        *ret_wanted = position == 0 || position >= progress.start;
        if (*ret_wanted && position != 0)
            rc = view_derive(view, &progress, position, message, arena, delivery, error);
        find_targets(delivery, publisher.former_targets, arena);
        progress_close(&progress);
    }
    arena_close(&scratch);
    return rc;
}

int view_deliveries_of(struct view *view, const struct topic *topic, const uint32_t *ids,
                       uint32_t count, uint64_t position, struct arena *arena,
                       struct message_view *ret, struct error *error)
{
    int rc = 0;
    struct event_label label = event_type_of(&ret->message, topic->options.inbox.kind, arena);
    ret->topic = topic->options.name;
    ret->position = position;
    ret->event_type = label.type;
    ret->event_type_from = label.place;
    ret->deliveries = arena_take(arena, count * sizeof *ret->deliveries);
    ret->delivery_count = 0;
    ret->partial = count < topic->publishers;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        bool want;
        rc = delivery_fill(view, ids[i], position, &ret->message, arena,
                           &ret->deliveries[ret->delivery_count], &want, error);
        if (rc == 0 && want)
            ret->delivery_count++;
    }
    return rc;
}

static int all_deliveries(struct view *view, uint64_t position, struct arena *arena,
                          struct message_view *ret, struct error *error)
{
    uint32_t *ids;
    uint32_t count;
    struct topic topic;
    int rc = view_topic(view, ret->message.topic_id, arena, &topic, error);
    if (rc == 0)
        rc = view_topic_publishers(view, topic.id, 0, topic.publishers, arena, &ids, &count, error);
    return rc == 0 ? view_deliveries_of(view, &topic, ids, count, position, arena, ret, error) : rc;
}

uint64_t query_lost_position(struct view *view, uint32_t topic_id, uint64_t id, struct arena *arena)
{
    struct feed_item *items;
    uint32_t count;
    uint64_t position;
    if (position_of_released(&view->transaction, id, &position, NULL) != 0 || position == 0)
        position = id;
    if (query_feed(view, topic_id, position, 1, 1, arena, &items, &count, NULL) != 0 || count == 0)
        return 0;
    return items[0].message.lost && items[0].message.id == id ? items[0].position : 0;
}

/* A message of a deleted topic is not found, although its bytes may still be stored. */
int query_message(struct view *view, uint64_t id, struct arena *arena, struct message_view *ret,
                  struct error *error)
{
    uint64_t position;
    int rc = view_message_strict(view, id, arena, &ret->message, error);
    if (rc == 0)
        rc = position_of(&view->transaction, &ret->message, &position, error);
    if (rc == 0)
        rc = all_deliveries(view, position, arena, ret, error);
    struct released_row released = {};
    if (rc == 0 && ret->message.cancelled)
        rc = released_row_get(&view->transaction, id, &released, error);
    ret->former_due_ms = released.former_due_ms;
    return rc == ERR_NOT_FOUND
               ? error_set(error, rc, "message %llu: %s", (unsigned long long)id, error_text(rc))
               : rc;
}
