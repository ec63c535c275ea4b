/* room.h - plans what a topic removes to stay below its limit, from FEATURE_LEVEL_ROOM on.
 *
 * A plan changes nothing, so that a request for which it finds too little costs no message. It walks
 * the topic up to twice, from the oldest message:
 *
 * 1. The *sweep* takes messages that no publisher needs, down to 80 % of the limit. It jumps over the
 *    topic's `needed` ranges, which earlier sweeps have examined. Apply takes a position out of them
 *    when one of its deliveries is settled. So a backlog is examined once, however long it stays.
 * 2. WHEN_FULL_DROP_OLDEST then takes needed messages, if the request still does not fit or the topic is
 *    still nearly full. Both marks count only the space that scheduled and open messages leave.
 *    A request whose sweep is unfinished drops only what it needs to stay within twice the limit.
 *
 * All other topics wait while a request makes room, so it examines only about 100,000 deliveries. If
 * it needs more, it is accepted anyway, and the rest is removed in the background. Settled messages
 * behind a long backlog are found in the background too. Until then a request can be refused, but
 * not under WHEN_FULL_DROP_OLDEST.
 *
 * *Work* is counted in lookups of a row, of about a microsecond each. The results of apply depend on all
 * numbers here.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_ROOM_H
#define POSTOFFICE_STORAGE_ROOM_H

#include "storage/tables/expiry.h"

enum {
    /* The commands of one entry share this work. A request adds some for its own size. */
    ROOM_ENTRY_WORK = 100 * 1000,
    ROOM_REQUEST_BYTES_PER_WORK = 8,
    /* A sweep gives up after this work on needed messages. The next one continues there. */
    ROOM_SKIPPED_WORK = ROOM_ENTRY_WORK / 2,
    /* A plan with less work has seen too little to tell settled messages from a backlog. */
    ROOM_TELLING_WORK = ROOM_ENTRY_WORK / 100,
};

enum room_purpose {
    ROOM_REQUEST,  /* All that a request lacks, and up to a step in all. */
    ROOM_STEP,     /* One step in the background. */
    ROOM_DROPPING, /* The same after a step that has dropped: it goes on below 90 %. */
};

struct room {
    enum room_purpose purpose;
    uint32_t topic_id;
    const struct topic_row *topic;
    uint64_t limit;
    enum when_full when_full;
    struct expiry_publisher *publishers;
    uint32_t publisher_count;
    uint64_t request_bytes; /* What shall fit; 0: nothing. */
    uint64_t work_max;
    bool drops_last; /* FEATURE_LEVEL_DROP_LAST */
    /* The result: first the messages of the sweep, then the needed ones. Both parts ascend. */
    struct expired *messages;
    uint32_t count;
    uint32_t swept_count;
    size_t capacity;
    uint64_t swept_upto;   /* All other messages up to this position are needed. */
    uint64_t skipped_work; /* The part of the work that has found this out. */
    uint64_t work;
    uint64_t freed;
    uint64_t cost;   /* body_add_cost() */
    bool unfinished; /* A bound has ended it: another plan may find more. */
};

/* Fills in the result. Close the plan also on failure. */
int room_plan(struct transaction *transaction, struct room *room, struct error *error);
void room_close(struct room *room);
/* Returns whether the request fits once the plan is carried out. */
bool room_suffices(const struct room *room);
/* The same for twice the limit. */
bool room_suffices_twice(const struct room *room);

#endif
