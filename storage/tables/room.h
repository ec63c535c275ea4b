/* room.h - plans what a topic removes to stay below its limit, from FEATURE_LEVEL_ROOM on.
 *
 * Planning changes nothing, so no message is lost for a request that is refused anyway. A plan
 * walks the topic up to twice, from the oldest message:
 *
 * 1. The *sweep* takes messages that no publisher needs, down to 80 % of the limit. It jumps over the
 *    topic's `needed` ranges, which earlier sweeps have examined. Apply takes a position out of them
 *    when one of its deliveries is settled. So a backlog is examined once, however long it stays.
 * 2. WHEN_FULL_DROP_OLDEST then takes needed messages, if the request still does not fit or the topic is
 *    still nearly full. These thresholds count only the space that scheduled and open messages
 *    leave free.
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
    /* A sweep stops after it has spent this much work on needed messages. The next sweep continues
     * there. */
    ROOM_SKIPPED_WORK = ROOM_ENTRY_WORK / 2,
    /* A plan that has done less work than this has seen too little to judge whether the topic holds
     * settled messages or a backlog. */
    ROOM_TELLING_WORK = ROOM_ENTRY_WORK / 100,
};

enum room_purpose {
    /* Frees all that a request lacks, and more until it has done as much as a step. */
    ROOM_REQUEST,
    ROOM_STEP, /* Takes one step in the background. */
    /* Takes a background step after one that has dropped messages. Dropping then goes on even below
     * 90 % of the limit. */
    ROOM_DROPPING,
};

struct room {
    enum room_purpose purpose;
    uint32_t topic_id;
    const struct topic_row *topic;
    uint64_t limit;
    enum when_full when_full;
    struct expiry_publisher *publishers;
    uint32_t publisher_count;
    uint64_t request_bytes; /* The size of the request that must fit; 0: none. */
    uint64_t work_max;
    bool drops_last; /* The topic drops its oldest messages, and FEATURE_LEVEL_DROP_LAST applies. */
    /* The messages to remove: first the `swept_count` that the sweep has found, then the needed
     * ones. Each part is ascending. */
    struct expired *messages;
    uint32_t count;
    uint32_t swept_count;
    size_t capacity;
    /* The position that the sweep has reached. All messages up to it that it has not taken are
     * needed. */
    uint64_t swept_upto;
    /* The part of `work` that was spent on messages which are still needed. */
    uint64_t skipped_work;
    uint64_t work;
    uint64_t freed;
    /* The bytes that apply will read and write to remove the messages (body_add_cost()). */
    uint64_t cost;
    bool unfinished; /* A limit has ended the plan early, so another plan may find more. */
};

/* Makes the plan, and fills in `messages` and the members after it. Call room_close() also after a
 * failure. */
int room_plan(struct transaction *transaction, struct room *room, struct error *error);
void room_close(struct room *room);
/* Returns whether the request fits once the plan is carried out. */
bool room_suffices(const struct room *room);
/* Returns whether the request would fit into twice the limit once the plan is carried out. */
bool room_suffices_twice(const struct room *room);

#endif
