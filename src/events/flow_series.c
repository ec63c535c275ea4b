#include "flow_series.h"

#include "base/memory.h"

#include <stdlib.h>

enum { RATE_SECONDS = 10 };

/* Of one publisher or topic. */
struct flow_track {
    LIST_ENTRY(flow_track) link;
    bool open;
    uint64_t last_second; /* Numbers of its newest records; 0: none. */
    uint64_t last_minute;
    struct flow_record minute; /* Since the last minute's end. */
    uint32_t backlog;
};

/* ---- Records ---- */

static uint32_t cap(uint64_t number)
{
    return number > UINT32_MAX ? UINT32_MAX : (uint32_t)number;
}

static void record_add(struct flow_record *to, const struct flow_record *record)
{
    to->published = cap((uint64_t)to->published + record->published);
    to->delivered = cap((uint64_t)to->delivered + record->delivered);
    to->failed = cap((uint64_t)to->failed + record->failed);
    to->dead = cap((uint64_t)to->dead + record->dead);
    to->duration_ms = cap((uint64_t)to->duration_ms + record->duration_ms);
    to->backlog = record->backlog;
}

static void ring_init(struct flow_ring *ring, uint32_t capacity)
{
    *ring = (struct flow_ring){.capacity = capacity};
    ring->records = memory_new_zeroed(capacity, sizeof *ring->records);
}

/* Returns NULL if it was overwritten, or there is none. */
static const struct flow_record *ring_at(const struct flow_ring *ring, uint64_t number)
{
    return number == 0 || number + ring->capacity <= ring->total
               ? NULL
               : &ring->records[number % ring->capacity];
}

static void ring_push(struct flow_ring *ring, uint64_t step, const struct flow_record *record,
                      uint64_t *last)
{
    uint64_t number = ++ring->total;
    struct flow_record *to = &ring->records[number % ring->capacity];
    *to = *record;
    to->step = (uint32_t)step;
    to->back = *last == 0 ? 0 : cap(number - *last);
    *last = number;
}

/* Returns the number of the record before this one; 0: none. */
static uint64_t before(uint64_t number, const struct flow_record *record)
{
    return record->back == 0 || record->back >= number ? 0 : number - record->back;
}

/* ---- Publishers and topics ---- */

static struct table *table_of(struct flow_series *series, struct flow_id id)
{
    return id.publisher_id != 0 ? &series->publishers : &series->topics;
}

static struct flow_track *track_of(const struct flow_series *series, struct flow_id id)
{
    return id.publisher_id != 0 ? table_get(&series->publishers, id.publisher_id)
                                : table_get(&series->topics, id.topic_id);
}

static uint32_t number_of(struct flow_id id)
{
    return id.publisher_id != 0 ? id.publisher_id : id.topic_id;
}

void flow_series_init(struct flow_series *series, uint32_t seconds, uint32_t minutes)
{
    *series = (struct flow_series){0};
    ring_init(&series->seconds, seconds);
    ring_init(&series->minutes, minutes);
}

static void tracks_free(struct table *table)
{
    struct flow_track *track;
    for (uint32_t id = 0; (track = table_next(table, &id)) != NULL;)
        free(track);
    table_close(table);
}

void flow_series_close(struct flow_series *series)
{
    tracks_free(&series->publishers);
    tracks_free(&series->topics);
    free(series->seconds.records);
    free(series->minutes.records);
}

void flow_series_drop(struct flow_series *series, struct flow_id id)
{
    struct flow_track *track = track_of(series, id);
    if (track == NULL)
        return;
    if (track->open)
        LIST_REMOVE(track, link);
    table_set(table_of(series, id), number_of(id), NULL);
    free(track);
}

/* ---- Writing ---- */

void flow_series_add(struct flow_series *series, uint64_t step, const struct flow *flow)
{
    struct flow_id id = {.publisher_id = flow->publisher_id, .topic_id = flow->topic_id};
    struct flow_track *track = track_of(series, id);
    struct flow_record record = {.published = cap(flow->published),
                                 .delivered = cap(flow->delivered),
                                 .failed = cap(flow->failed),
                                 .dead = cap(flow->dead),
                                 .duration_ms = cap(flow->duration_ms),
                                 .backlog = cap(flow->backlog)};
    if (track == NULL) {
        track = memory_new_zeroed(1, sizeof *track);
        table_set(table_of(series, id), number_of(id), track);
    }
    ring_push(&series->seconds, step, &record, &track->last_second);
    record_add(&track->minute, &record);
    track->backlog = record.backlog;
    if (!track->open)
        LIST_INSERT_HEAD(&series->open, track, link);
    track->open = true;
}

void flow_series_end_minute(struct flow_series *series, uint64_t step)
{
    struct flow_track *track;
    while ((track = LIST_FIRST(&series->open)) != NULL) {
        ring_push(&series->minutes, step, &track->minute, &track->last_minute);
        track->minute = (struct flow_record){0};
        track->open = false;
        LIST_REMOVE(track, link);
    }
}

/* ---- Reading ---- */

static void point_set(struct backend_point *point, const struct flow_record *record)
{
    point->published += record->published;
    point->delivered += record->delivered;
    point->failed += record->failed;
    point->dead += record->dead;
    point->backlog = record->backlog;
}

/* Copies the times of the points of everything; returns how many there are. */
static uint32_t copy_times(struct flow_series *series, const struct backend_stats *all)
{
    uint32_t count = 0;
    for (unsigned part = 0; part < 2; part++)
        for (uint32_t i = 0; i < all->parts[part].count; i++)
            series->points[count++] =
                (struct backend_point){.at_ms = all->parts[part].points[i].at_ms};
    return count;
}

static void set_backlogs(struct flow_series *series, uint32_t from, uint32_t upto, uint32_t backlog)
{
    for (uint32_t i = from; i < upto; i++)
        series->points[i].backlog = backlog;
}

/* Returns the point of a record's step, among `count` that end before end_step; 0 for an older
 * one. */
static uint32_t index_of(const struct flow_record *record, uint64_t end_step, uint32_t count)
{
    uint32_t age = (uint32_t)end_step - record->step; /* 1: the newest. */
    return age > count ? 0 : count - age;
}

/* Nothing has happened since the oldest record that the ring still has. */
static uint32_t fill_quiet(struct flow_series *series, const struct flow_ring *ring,
                           uint32_t backlog, uint64_t end_step, uint32_t count)
{
    const struct flow_record *oldest = ring_at(ring, ring->total - ring->capacity + 1);
    uint32_t first = oldest == NULL ? 0 : index_of(oldest, end_step, count);
    set_backlogs(series, first, count, backlog);
    return first;
}

/* Fills the points from the records, newest first, and each point without one with the backlog that
 * the record before it has left. Returns the first point that is covered: older records may have
 * been overwritten. */
static uint32_t fill(struct flow_series *series, const struct flow_ring *ring, uint64_t number,
                     uint64_t end_step, uint32_t count)
{
    uint32_t upto = count; /* Points from here on are complete. */
    while (number != 0 && upto > 0) {
        const struct flow_record *record = ring_at(ring, number);
        if (record == NULL)
            return upto;
        uint32_t index = index_of(record, end_step, count);
        set_backlogs(series, index, upto, record->backlog);
        if ((uint32_t)end_step - record->step <= count)
            point_set(&series->points[index], record);
        upto = index;
        number = before(number, record);
    }
    return 0;
}

void flow_series_read(struct flow_series *series, struct flow_id id, const struct time_series *all,
                      uint32_t step_seconds, struct backend_stats *ret_stats)
{
    const struct flow_track *track = track_of(series, id);
    bool seconds = step_seconds == 1;
    const struct flow_ring *ring = seconds ? &series->seconds : &series->minutes;
    uint64_t end_step = seconds ? all->seconds.total : all->minutes.total;
    time_series_read(all, step_seconds, ret_stats);
    uint32_t count = copy_times(series, ret_stats);
    uint32_t first = 0;
    uint64_t last = track == NULL ? 0 : seconds ? track->last_second : track->last_minute;
    if (last != 0 && ring_at(ring, last) == NULL)
        first = fill_quiet(series, ring, track->backlog, end_step, count);
    else
        first = fill(series, ring, last, end_step, count);
    if (first > 0)
        ret_stats->since_ms = series->points[first - 1].at_ms;
    ret_stats->parts[0].points = &series->points[first];
    ret_stats->parts[0].count = count - first;
    ret_stats->parts[1].count = 0;
}

static uint64_t published_lately(const struct flow_series *series, const struct flow_track *track,
                                 uint64_t end_step)
{
    const struct flow_record *record;
    uint64_t published = 0;
    for (uint64_t number = track->last_second;
         (record = ring_at(&series->seconds, number)) != NULL &&
         (uint32_t)end_step - record->step <= RATE_SECONDS;
         number = before(number, record))
        published += record->published;
    return published;
}

struct flow_rates flow_series_rates(const struct flow_series *series, struct flow_id id,
                                    const struct time_series *all)
{
    const struct flow_track *track = track_of(series, id);
    struct flow_rates rates = {.latency_ms = -1};
    if (track == NULL)
        return rates;
    rates.published_per_second =
        (double)published_lately(series, track, all->seconds.total) / RATE_SECONDS;
    struct flow_record lately = track->minute;
    const struct flow_record *last = ring_at(&series->minutes, track->last_minute);
    if (last != NULL && (uint32_t)all->minutes.total - last->step == 1)
        record_add(&lately, last);
    uint64_t requests = (uint64_t)lately.delivered + lately.failed;
    if (requests > 0)
        rates.latency_ms = (double)lately.duration_ms / (double)requests;
    return rates;
}
