#include "topic_share.h"

#include <sys/param.h>

bool topic_share_is_contested(const struct catalog *catalog, struct slice events_topic)
{
    const struct topic *events = catalog_topic_named(catalog, events_topic), *topic;
    unsigned used = 0;
    for (uint32_t id = 0; used < 2 && (topic = catalog_next_topic(catalog, &id)) != NULL;)
        used += topic != events && (topic->bytes > 0 || topic->publishers > 0);
    return used > 1;
}

uint64_t topic_share_bytes(const struct topic_share *share, const struct writer_statistics *now,
                           const struct watermarks *limits)
{
    uint64_t room = MIN(watermarks_store_room(now, limits), share->room_bytes);
    /* A leader hands over only when its disk is full, so it must be allowed to fill it. */
    if (!share->can_hand_over)
        room = MIN(room, watermarks_room(now, limits));
    /* Without any room, all topics are refused for that reason. */
    if (!share->is_contested || room == 0)
        return UINT64_MAX;
    /* The size of entries is only an estimate of what the store takes, so it refuses no small topic. */
    room -= MIN(room / 2, now->unmeasured_bytes);
    /* A topic counts its bytes before compression. */
    uint64_t percent = 100 + now->packing.saved_bytes / (watermarks_used(now) / 100 + 1);
    return (room * percent / 100 + share->spared_bytes) * TOPIC_SHARE_TIMES;
}
