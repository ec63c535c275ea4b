/* Tells whether a message is still to be delivered, also before the filters have seen it. */
#include "storage/query/query.h"

#include "storage/query/view.h"
#include "storage/tables/position.h"

static bool will_be_excluded(struct view *view, uint64_t id, const struct delivery *delivery)
{
    struct arena scratch = {};
    struct publisher publisher;
    struct filter *filter = NULL;
    if (delivery->state == DELIVERY_PENDING && !delivery->open &&
        view_publisher_sealed(view, delivery->publisher_id, &scratch, &publisher, NULL) == 0)
        filter = filter_of_stored(publisher.options.filter);
    bool is_excluded = message_is_excluded(&view->transaction, id, filter);
    filter_unref(filter);
    arena_close(&scratch);
    return is_excluded;
}

bool query_is_owed(struct view *view, const struct message_view *message, uint32_t states)
{
    for (uint32_t i = 0; i < message->delivery_count; i++)
        if ((states >> message->deliveries[i].state & 1u) != 0 &&
            !will_be_excluded(view, message->message.id, &message->deliveries[i]))
            return true;
    return false;
}
