#include "storage/search/replay_key.h"

#include "storage/search/search.h"

enum { PAGE = 64 }; /* Small, because a search copies the payloads. */

/* Deliveries in the other states have an index of their own. */
bool search_helps_replay(const struct index *index, const struct replay *replay)
{
    return index != NULL && replay->request.key.length > 0 &&
           (replay_wants(replay, DELIVERY_DELIVERED) || replay_wants(replay, DELIVERY_FILTERED) ||
            replay_wants(replay, DELIVERY_PENDING));
}

int search_replay_slice(struct view *view, struct index *index, const struct replay *replay,
                        uint64_t from, uint32_t count_max, size_t bytes_max, struct arena *arena,
                        struct replay_slice *ret, struct error *error)
{
    if (!search_helps_replay(index, replay) || from == 0)
        return query_replay_slice(view, replay, from, count_max, bytes_max, arena, ret, error);
    uint64_t *ids = arena_take(arena, ((size_t)count_max + PAGE) * sizeof *ids);
    struct replay_hint hint = {.from = from, .ids = ids};
    struct message_query query = {.publisher_id = replay->publisher_id,
                                  .key = replay->request.key,
                                  .oldest_first = true,
                                  .cursor.id = from - 1,
                                  .limit = PAGE,
                                  .deliveries_max = 1,
                                  .looks_max = BOUND_READ_RECORDS};
    size_t bytes = 0;
    bool goes_on = true;
    while (goes_on) {
        struct arena scratch = {};
        struct message_page page = {};
        int rc = query_messages(view, index, &query, &scratch, &page, error);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            ids[hint.count++] = page.messages[i].message.id;
            bytes += page.messages[i].message.payload.length;
        }
        arena_close(&scratch);
        if (rc != 0) /* A replay must not depend on the index. */
            return query_replay_slice(view, replay, from, count_max, bytes_max, arena, ret, error);
        query.cursor = page.next;
        hint.upto = page.next.id != 0 ? page.next.id : UINT64_MAX;
        goes_on =
            hint.upto < replay->upto && !page.cut && hint.count < count_max && bytes < bytes_max;
    }
    return query_replay_hinted(view, replay, &hint, count_max, bytes_max, arena, ret, error);
}
