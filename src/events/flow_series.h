/* flow_series.h - the points for the charts of single publishers and topics.
 *
 *     flow of a second --> ring of seconds
 *             |
 *             +-- summed up, at the end of a minute --> ring of minutes
 *
 * Each ring has a fixed size, and all publishers and topics share it. A record is written
 * only if something has happened, and points to the previous record of the same publisher
 * or topic. So ten thousand publishers need no more memory than one, but the rings reach
 * back less far when all are busy. A *step* is the number of a point in the overall time
 * series (time_series.h), so all charts have the same points. No I/O, no clock. Thread:
 * one. */
#ifndef POSTOFFICE_EVENTS_FLOW_SERIES_H
#define POSTOFFICE_EVENTS_FLOW_SERIES_H

#include "base/list.h"
#include "base/table.h"
#include "storage/apply/flow.h"
#include "time_series.h"

struct flow_record {
    uint32_t step; /* The number of the record's point, modulo 2^32. */
    uint32_t back; /* The distance to the previous record of the same id; 0: there is none. */
    uint32_t published;
    uint32_t delivered;
    uint32_t failed;
    uint32_t dead;
    uint32_t duration_ms;
    uint32_t backlog;
};
struct flow_ring {
    struct flow_record *records; /* The records, which the ring owns. */
    uint32_t capacity;
    uint64_t total; /* The number of records ever written, which is also the newest one's number. */
};

struct flow_track;
struct flow_series {
    struct table publishers;
    struct table topics;
    struct flow_ring seconds;
    struct flow_ring minutes;
    LIST_HEAD(, flow_track) open; /* The publishers and topics that had activity in this minute. */
    struct backend_point points[TIME_SERIES_MINUTES]; /* The result of the last read. */
};

/* The publisher or the topic to read. The other id is 0. */
struct flow_id {
    uint32_t publisher_id;
    uint32_t topic_id;
};

/* Initialises the rings. `seconds` and `minutes` are their capacities in records. */
void flow_series_init(struct flow_series *series, uint32_t seconds, uint32_t minutes);
void flow_series_close(struct flow_series *series);

/* Adds what happened in the second of this step. */
void flow_series_add(struct flow_series *series, uint64_t step, const struct flow *flow);
/* Closes the minute of this step. */
void flow_series_end_minute(struct flow_series *series, uint64_t step);
/* Forgets a deleted publisher or topic. */
void flow_series_drop(struct flow_series *series, struct flow_id id);

/* Fills `since_ms` and `parts` for one publisher or topic, as time_series_read() does for
 * the total. They are valid until the next read. */
void flow_series_read(struct flow_series *series, struct flow_id id, const struct time_series *all,
                      uint32_t step_seconds, struct backend_stats *ret_stats);

/* The rates over the last few seconds. `latency_ms` is negative if there were no requests
 * within the last minute or two. */
struct flow_rates {
    double published_per_second;
    double latency_ms;
};
struct flow_rates flow_series_rates(const struct flow_series *series, struct flow_id id,
                                    const struct time_series *all);

#endif
