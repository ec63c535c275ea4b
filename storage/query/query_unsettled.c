/* Measures the messages that a topic cannot remove. No counter has their size, so it reads them: the
 * *tail* from the first message that a publisher has yet to send, and the failed and open ones before
 * that. A message that several publishers have failed to deliver counts once for each. */
#include "storage/query/query.h"
#include "storage/query/view.h"
#include "storage/tables/log_walk.h"

#include <sys/param.h>

struct measure {
    struct view *view;
    struct body_reader reader;
    uint32_t topic_id;
    uint64_t tail; /* Its first position. */
    uint32_t work; /* What is left. */
    uint64_t bytes;
};

/* Errors: ERR_BUSY if the work is used up. */
static int spend(struct measure *measure)
{
    if (measure->work == 0)
        return ERR_BUSY;
    measure->work--;
    return 0;
}

static int add_range(struct measure *measure, uint64_t from, uint64_t upto, struct error *error)
{
    struct log_walk walk = {0};
    struct log_pair pair;
    int rc = log_walk_open(&measure->view->transaction, measure->topic_id, from, &walk, error);
    while (rc == 0 && (rc = log_walk_next(&walk, &pair, error)) == 0 && pair.position <= upto) {
        struct message message;
        rc = spend(measure);
        if (rc == 0)
            rc = body_get_head(&measure->reader, pair.id, &message, error);
        if (rc == 0)
            measure->bytes += message_encoded_size(&message);
    }
    log_walk_close(&walk);
    return rc == ERR_END ? 0 : rc;
}

static int add_state(struct measure *measure, uint32_t publisher_id, enum delivery_state state,
                     struct error *error)
{
    struct cursor cursor = {0};
    uint64_t position;
    int rc = view_state_open(measure->view, publisher_id, state, 0, &cursor, error);
    while (rc == 0 &&
           (rc = view_state_position(&cursor, publisher_id, state, &position, error)) == 0 &&
           position < measure->tail) {
        rc = add_range(measure, position, position, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

static int add_publisher(struct measure *measure, uint32_t id, struct error *error)
{
    static const enum delivery_state states[] = {DELIVERY_RETRYING, DELIVERY_DEAD,
                                                 DELIVERY_AMBIGUOUS};
    struct progress progress;
    int rc = spend(measure);
    if (rc == 0)
        rc = view_progress(measure->view, id, &progress, error);
    if (rc != 0)
        return rc;
    uint64_t first = progress.parked > 0 ? 0 : progress.next;
    if (progress.parked > 0) /* It yields an id, which is not above the message's position. */
        rc = view_oldest(measure->view, id, measure->topic_id, &progress, &(uint64_t){0}, &first,
                         error);
    measure->tail = MIN(measure->tail, first);
    for (uint32_t i = 0; rc == 0 && i < progress.open_count; i++)
        rc = add_range(measure, progress.open[i].position, progress.open[i].position, error);
    for (size_t i = 0; rc == 0 && i < sizeof states / sizeof *states; i++)
        rc = add_state(measure, id, states[i], error);
    progress_close(&progress);
    return rc;
}

static int add_scheduled(struct measure *measure, struct error *error)
{
    struct key key = key_of_u32(measure->topic_id);
    struct slice content;
    struct topic_row row = {0};
    int rc =
        record_get(&measure->view->transaction, DATABASE_TOPIC, key_slice(&key), &content, error);
    if (rc == 0)
        rc = topic_row_decode(content, &row); /* query_topic() has checked it. */
    measure->bytes += row.scheduled_bytes;
    return rc;
}

int query_unsettled_bytes(struct view *view, const struct topic *topic, uint32_t *work,
                          uint64_t *ret_bytes, struct error *error)
{
    struct measure measure = {.view = view,
                              .topic_id = topic->id,
                              .tail = topic->publishers > 0 ? UINT64_MAX : 0,
                              .work = *work};
    struct arena arena = {0};
    uint32_t *ids;
    uint32_t count = 0;
    int rc =
        view_topic_publishers(view, topic->id, 0, topic->publishers, &arena, &ids, &count, error);
    if (rc == 0)
        rc = body_reader_open(&view->transaction, &measure.reader, error);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = add_publisher(&measure, ids[i], error);
    if (rc == 0)
        rc = add_range(&measure, measure.tail, UINT64_MAX, error);
    if (rc == 0)
        rc = add_scheduled(&measure, error);
    body_reader_close(&measure.reader);
    arena_close(&arena);
    *work = measure.work;
    *ret_bytes = rc == 0 ? MIN(measure.bytes, topic->bytes) : topic->bytes;
    return rc == ERR_BUSY || rc == ERR_NOT_FOUND || rc == ERR_CORRUPT ? 0 : rc;
}
