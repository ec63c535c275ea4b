/* Finds the scheduled messages that a discard selects. They have no positions yet, so they are read in
 * the order of their ids. */
#include "storage/query/query_replay.h"

#include "storage/query/view.h"
#include "storage/tables/search_field.h"

int query_scheduled_slice(struct view *view, const struct replay *discard, uint32_t count_max,
                          struct arena *arena, struct scheduled_slice *ret, struct error *error)
{
    struct publisher publisher;
    *ret = (struct scheduled_slice){.ids = arena_take(arena, count_max * sizeof *ret->ids)};
    int rc = view_publisher_sealed(view, discard->publisher_id, arena, &publisher, error);
    if (rc != 0 || failure_filter_is_set(discard->request.failure))
        return rc;
    struct key first = key_of_position(publisher.topic_id, discard->schedule.cursor);
    struct key last = key_of_position(publisher.topic_id, replay_last_id(discard));
    struct filter *filter = filter_of_stored(discard->filter);
    struct encoder readable = {};
    struct cursor cursor = {};
    size_t bytes = 0;
    rc = cursor_open_at(&view->transaction, DATABASE_SCHEDULED_ID, key_slice(&first), &cursor,
                        error);
    for (uint32_t looks = 0;
         rc == 0 && cursor.key.length == last.length && !key_is_after(cursor.key, key_slice(&last));
         looks++) {
        struct message message;
        uint64_t id = get_key_u64(cursor.key.data + last.length - sizeof id);
        if (ret->count == count_max || looks == BOUND_READ_RECORDS || bytes >= BOUND_FEED_BYTES) {
            ret->next = id;
            break;
        }
        rc = view_message_to_deliver(view, id, NULL, &message, error);
        if (rc != 0)
            break;
        bytes += message.payload.length * (1 + filter_weight(filter));
        if (!message.lost && replay_asks_for(discard, &message, &readable) &&
            filter_match(filter, message.attributes, message.payload))
            ret->ids[ret->count++] = id;
        rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    encoder_close(&readable);
    filter_unref(filter);
    return rc == ERR_END ? 0 : rc;
}
