/* Carries out the plans that keep a topic below its limit (storage/tables/room.h). */
#include "storage/apply/apply.h"
#include "storage/apply/change_log.h"
#include "storage/tables/room.h"

void topic_sweep_again(struct store *store, uint32_t topic_id, uint64_t from, uint64_t upto)
{
    struct topic_state *topic = machine_topic(store, topic_id);
    if (topic->row.needed.count > 0 && ranges_remove(&topic->row.needed, from, upto))
        machine_touch_topic(store, topic);
}

static int remove_part(struct store *store, struct topic_state *topic, const struct room *room,
                       bool drops, struct command_result *result, struct error *error)
{
    uint32_t end = drops ? room->count : room->swept_count;
    int rc = 0;
    for (uint32_t at = drops ? room->swept_count : 0; rc == 0 && at < end; at += EXPIRE_MAX)
        rc = topic_remove(store, topic, room->messages + at,
                          end - at < EXPIRE_MAX ? end - at : EXPIRE_MAX, drops, result, error);
    return rc;
}

static int carry_out(struct store *store, struct topic_state *topic, const struct room *room,
                     struct command_result *result, struct error *error)
{
    /* Save `needed`, and restore it below. Dropping a message settles its deliveries, which
     * shrinks `needed`. That is unnecessary here, because the dropped messages are removed
     * anyway. */
    const struct ranges needed = topic->row.needed;
    int rc = replays_count_missed(store, topic, room->messages, room->count, error);
    if (rc == 0)
        rc = remove_part(store, topic, room, false, result, error);
    if (rc == 0)
        rc = remove_part(store, topic, room, true, result, error);
    topic->row.needed = needed;
    return rc == 0 && room->count > 0 ? change_add_expired(store, topic, room->count, error) : rc;
}

/* Returns whether to accept a request although its plan frees too little. That is allowed if the
 * plan has only run out of time, so that background steps will remove the rest. A plan that ran out
 * of time in a backlog counts only if the backlog can be dropped, because there may be nothing
 * removable behind it. */
static bool gets_room_later(const struct store *store, const struct topic_state *topic,
                            const struct room *room)
{
    if (!room->unfinished || topic->row.scheduled_bytes + room->request_bytes > topic->bytes_max)
        return false;
    if (room->drops_last)
        return room_suffices_twice(room);
    return store->level >= FEATURE_LEVEL_ROOM_LATER &&
           topic->removable_index == store->entry_index &&
           (topic->row.bytes + room->request_bytes) / 2 < topic->bytes_max;
}

/* Completes the plan, and carries it out unless it is too small for its request. */
static int make(struct store *store, struct topic_state *topic, struct room *room,
                struct command_result *result, struct error *error)
{
    uint64_t own = room->work_max;
    room->topic_id = topic->id;
    room->topic = &topic->row;
    room->limit = topic->bytes_max;
    room->when_full = topic->when_full;
    room->publishers = topic_expiry_publishers(store, topic, &room->publisher_count);
    if (store->spent.room_work < ROOM_ENTRY_WORK)
        room->work_max += ROOM_ENTRY_WORK - store->spent.room_work;
    /* Messages of this entry are still in memory only. */
    int rc = machine_write_messages(store, error);
    if (rc == 0)
        rc = room_plan(&store->transaction, room, error);
    store->spent.room_work += room->work > own ? room->work - own : 0;
    if (rc == 0 && room->skipped_work > 0) {
        ranges_add_upto(&topic->row.needed, room->swept_upto);
        machine_touch_topic(store, topic);
    }
    if (room->work >= ROOM_TELLING_WORK) {
        bool more =
            room->unfinished && room->swept_count > 0 && room->skipped_work < room->work / 2;
        topic->removable_index = more ? store->entry_index : 0;
    }
    if (rc == 0 && (room->purpose != ROOM_REQUEST || room_suffices(room) ||
                    gets_room_later(store, topic, room)))
        rc = carry_out(store, topic, room, result, error);
    else
        for (uint32_t i = 0; i < room->swept_count; i++)
            topic_sweep_again(store, topic->id, room->messages[i].position,
                              room->messages[i].position);
    room_close(room);
    return rc;
}

int topic_make_room(struct store *store, struct topic_state *topic, uint64_t bytes,
                    struct command_result *result, struct error *error)
{
    struct room room = {.purpose = ROOM_REQUEST,
                        .topic = &topic->row,
                        .limit = topic->bytes_max,
                        .drops_last = store->level >= FEATURE_LEVEL_DROP_LAST &&
                                      topic->when_full == WHEN_FULL_DROP_OLDEST,
                        .request_bytes = bytes,
                        .work_max = bytes / ROOM_REQUEST_BYTES_PER_WORK};
    int rc = 0;
    if (store->level < FEATURE_LEVEL_ROOM) {
        rc = topic_make_room_unplanned(store, topic, bytes, result, error);
        room.unfinished = true;
    } else if (store->spent.room_work >= ROOM_ENTRY_WORK && topic->row.publishers > room.work_max) {
        room.unfinished = true; /* Removing even one message would be too much work. */
    } else {
        rc = make(store, topic, &room, result, error);
    }
    room.freed = 0; /* The topic's size already reflects what was freed. */
    result->filled =
        topic->row.bytes + bytes <= topic->bytes_max || gets_room_later(store, topic, &room);
    if (room.unfinished && !result->filled)
        result->room_bytes = (uint32_t)bytes;
    return rc;
}

int topic_remove_excess(struct store *store, struct topic_state *topic,
                        const struct command_expire *command, struct command_result *result,
                        struct error *error)
{
    struct room room = {.purpose = command->mode == EXPIRE_DROPPING ? ROOM_DROPPING : ROOM_STEP,
                        .request_bytes = command->room_bytes};
    int rc = make(store, topic, &room, result, error);
    result->count = room.count;
    return rc;
}
