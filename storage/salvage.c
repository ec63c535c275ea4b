#include "storage/salvage.h"

#include "storage/blocked.h"
#include "storage/body.h"
#include "storage/log_walk.h"
#include "storage/position.h"

#include <stdlib.h>

/* ---- A run of positions ---- */

/* The messages of a topic at the positions [first, end). */
struct gap {
    uint32_t topic_id;
    uint64_t first;
    uint64_t end;
    uint32_t count; /* It may exceed what `pairs` holds. */
    struct log_pair pairs[RUN_POSITIONS_MAX];
};

/* Finds where the topic's next run begins. Returns false if the run before reaches into the gap. */
static bool gap_measure(struct transaction *transaction, struct gap *gap)
{
    struct key before = key_of_position(gap->topic_id, gap->first - 1);
    struct key after = key_of_position(gap->topic_id, gap->first + 1);
    struct key prefix = key_of_u32(gap->topic_id);
    struct cursor cursor = {0};
    struct log_run run;
    uint32_t id;
    uint64_t first;
    bool overlaps = false;
    gap->end = UINT64_MAX;
    int rc = cursor_open_lenient(transaction, DATABASE_LOG, key_slice(&after), &cursor, NULL);
    if (rc == 0 && cursor_within(&cursor, key_slice(&prefix)))
        rc = key_read_position(cursor.key, &id, &gap->end);
    if (rc == 0 || rc == ERR_END)
        rc = cursor_seek_back(&cursor, key_slice(&before), NULL);
    if (rc == 0 && !cursor.damaged && cursor_within(&cursor, key_slice(&prefix)) &&
        key_read_position(cursor.key, &id, &first) == 0 &&
        log_run_decode(first, cursor.content, &run) == 0)
        overlaps = log_run_find(&run, gap->first) < run.count;
    cursor_close(&cursor);
    return (rc == 0 || rc == ERR_END) && !overlaps;
}

/* Adds the message if it is the topic's, and has this position. */
static void gap_offer(struct gap *gap, struct body_reader *reader, struct log_pair pair)
{
    struct message message;
    if (pair.position < gap->first || pair.position >= gap->end ||
        body_get_head(reader, pair.id, &message, NULL) != 0 || message.topic_id != gap->topic_id ||
        message_is_later(&message) == (pair.position == pair.id))
        return;
    if (gap->count < RUN_POSITIONS_MAX)
        gap->pairs[gap->count] = pair;
    gap->count++;
}

/* Most messages have their id as their position. */
static void gap_add_arrived(struct gap *gap, struct body_reader *reader)
{
    int rc = body_run_at(reader, gap->first, NULL);
    if (rc == ERR_END)
        rc = body_run_from(reader, gap->first, NULL);
    while (rc == 0 && reader->first_id < gap->end) {
        uint64_t first = reader->first_id;
        uint32_t count = reader->unreadable ? 0 : reader->run.count;
        for (uint64_t id = first; id < first + count; id++)
            gap_offer(gap, reader, (struct log_pair){.position = id, .id = id});
        rc = body_run_from(reader, first + 1, NULL);
        if (reader->first_id <= first) /* Its key is damaged. */
            break;
    }
}

static void gap_add_released(struct gap *gap, struct body_reader *reader)
{
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(reader->transaction, DATABASE_RELEASED, slice_of(NULL, 0), &cursor,
                                 NULL);
    for (; rc == 0; rc = cursor_next(&cursor, NULL)) {
        struct log_pair pair;
        if (cursor.damaged || cursor.key.length != sizeof pair.id ||
            number_row_decode(cursor.content, &pair.position) != 0)
            continue;
        pair.id = get_key_u64(cursor.key.data);
        gap_offer(gap, reader, pair);
    }
    cursor_close(&cursor);
}

static int by_position(const void *left, const void *right)
{
    const struct log_pair *a = left;
    const struct log_pair *b = right;
    return (a->position > b->position) - (a->position < b->position);
}

static bool salvage_positions(struct view *view, uint32_t topic_id, uint64_t first,
                              struct encoder *out)
{
    struct gap gap = {.topic_id = topic_id, .first = first};
    struct body_reader reader = {0};
    if (gap_measure(&view->transaction, &gap) &&
        body_reader_open(&view->transaction, &reader, NULL) == 0) {
        gap_add_arrived(&gap, &reader);
        gap_add_released(&gap, &reader);
    }
    body_reader_close(&reader);
    if (gap.count == 0 || gap.count > RUN_POSITIONS_MAX)
        return false;
    qsort(gap.pairs, gap.count, sizeof *gap.pairs, by_position);
    if (gap.pairs[0].position != first || log_run_fit(gap.pairs, gap.count, SIZE_MAX) < gap.count)
        return false;
    log_run_encode(out, gap.pairs, gap.count);
    return true;
}

/* ---- The row of a delivery ---- */

/* Finds the state under which the delivery is indexed. */
static bool find_state(struct view *view, uint32_t publisher_id, uint64_t position,
                       enum delivery_state *ret_state)
{
    static const enum delivery_state states[] = {DELIVERY_RETRYING, DELIVERY_DEAD,
                                                 DELIVERY_AMBIGUOUS, DELIVERY_DISCARDED};
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        struct key key = key_of_state(publisher_id, states[i], position);
        struct slice content;
        *ret_state = states[i];
        if (record_get(&view->transaction, DATABASE_DELIVERY_STATE, key_slice(&key), &content,
                       NULL) == 0)
            return true;
    }
    return false;
}

/* Returns 0 if the retry is not indexed. */
static uint64_t find_due_ms(struct view *view, uint32_t publisher_id, uint64_t position)
{
    struct key prefix = key_of_u32(publisher_id);
    struct cursor cursor = {0};
    uint64_t due_ms = 0;
    uint64_t at = 0;
    int rc = cursor_open_lenient(&view->transaction, DATABASE_RETRY_DUE, key_slice(&prefix),
                                 &cursor, NULL);
    for (; rc == 0 && at != position && cursor_within(&cursor, key_slice(&prefix));
         rc = cursor_next(&cursor, NULL))
        if (!cursor.damaged)
            (void)key_read_due(cursor.key, &due_ms, &at);
    cursor_close(&cursor);
    return at == position ? due_ms : 0;
}

/* Returns the hash of the message's key; 0: it has none, or cannot be read. */
static uint64_t find_key(struct view *view, uint32_t publisher_id, uint64_t position)
{
    struct arena arena = {0};
    struct publisher publisher;
    struct log_walk walk = {0};
    struct log_pair pair = {0};
    uint64_t key = 0;
    if (view_publisher(view, publisher_id, &arena, &publisher, NULL) == 0 &&
        log_walk_open(&view->transaction, publisher.topic_id, position, &walk, NULL) == 0 &&
        log_walk_next(&walk, &pair, NULL) == 0 && pair.position == position)
        (void)message_key(&view->transaction, pair.id, &key, NULL);
    log_walk_close(&walk);
    arena_close(&arena);
    return key;
}

/* A delivery keeps its place in the order if all in its state do, or if it is its key's head. */
static void find_order(struct view *view, uint32_t publisher_id, uint64_t position,
                       struct delivery_row *row)
{
    struct progress progress = {0};
    struct blocked_row blocked = {0};
    bool waits = row->state == DELIVERY_RETRYING;
    uint64_t key = find_key(view, publisher_id, position);
    if (view_progress(view, publisher_id, &progress, NULL) != 0)
        return;
    bool holds = blocked_get(&view->transaction, publisher_id, key, &blocked, NULL) == 0 &&
                 (waits ? blocked.waits : blocked.stuck) > 0;
    row->ordered = (holds && blocked.head == position) ||
                   (waits ? progress.ordered_waits == progress.retrying
                          : progress.ordered_stuck == progress.ambiguous);
    row->key = row->ordered && holds ? key : 0;
    progress_close(&progress);
}

/* The row of a delivery that is open or has succeeded is not indexed, and not needed. */
static bool salvage_delivery(struct view *view, uint32_t publisher_id, uint64_t position,
                             struct encoder *out)
{
    struct global_row global;
    struct delivery_row row = {.doubt = true};
    if (!find_state(view, publisher_id, position, &row.state) ||
        record_get_global(&view->transaction, &global, NULL) != 0)
        return false;
    row.since_ms = global.clock_ms;
    if (row.state == DELIVERY_RETRYING)
        row.due_ms = find_due_ms(view, publisher_id, position);
    if (row.state == DELIVERY_RETRYING || row.state == DELIVERY_AMBIGUOUS)
        find_order(view, publisher_id, position, &row);
    delivery_row_encode(out, &row);
    return true;
}

/* ---- Any record ---- */

/* A damaged key may be that of another record, or out of order. Then it does not lie between the
 * keys of its neighbours. */
static bool is_in_order(struct view *view, const struct cursor *damaged)
{
    struct cursor cursor = {0};
    size_t length = damaged->key.length;
    int rc =
        cursor_open_lenient(&view->transaction, damaged->database, damaged->key, &cursor, NULL);
    bool fits = rc == 0 && cursor.key.data == damaged->key.data;
    if (fits && cursor_next(&cursor, NULL) == 0)
        fits =
            cursor.key.length == length && memcmp(cursor.key.data, damaged->key.data, length) > 0;
    if (fits && cursor_seek(&cursor, damaged->key, NULL) == 0 &&
        cursor_previous(&cursor, NULL) == 0)
        fits =
            cursor.key.length == length && memcmp(cursor.key.data, damaged->key.data, length) < 0;
    cursor_close(&cursor);
    return fits;
}

bool salvage_record(struct view *view, const struct cursor *damaged, struct encoder *out)
{
    bool is_run = damaged->database == DATABASE_LOG;
    uint32_t id;
    uint64_t position;
    if ((!is_run && damaged->database != DATABASE_DELIVERY) ||
        key_read_position(damaged->key, &id, &position) != 0 || !is_in_order(view, damaged))
        return false;
    return is_run ? salvage_positions(view, id, position, out)
                  : salvage_delivery(view, id, position, out);
}
