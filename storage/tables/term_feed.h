/* term_feed.h - passes the terms of new messages from apply to the search index.
 *
 *     apply --add--> pending --seal--> sealed --commit--> ready --take--> a step
 *                                                                 of the index
 *
 * Computing a message's terms costs almost nothing while apply has the message. Reading it again
 * later, with its checksum and its pages, costs as much as storing it. Messages that do not fit, or
 * that came before the first take, are left out, and the index reads them from the store. It also
 * does so for topics with indexed fields, whose terms are not in the feed.
 * Thread: stated at each function. */
#ifndef POSTOFFICE_STORAGE_TERM_FEED_H
#define POSTOFFICE_STORAGE_TERM_FEED_H

#include "storage/tables/recent_terms.h"

#include <pthread.h>
#include <stdatomic.h>

/* Messages of one topic with consecutive ids. */
struct term_span {
    uint64_t first_id;
    uint32_t count;
    uint32_t topic_id;
};

/* Spans, and the terms of their messages: both ascending by id. */
struct term_batch {
    struct term_span *spans;
    size_t span_count;
    size_t span_capacity;
    struct term_entry *entries;
    size_t entry_count;
    size_t entry_capacity;
};
void term_batch_close(struct term_batch *batch); /* A zeroed one is fine. */

struct term_feed {
    /* Only the writer uses this and the next five. */
    struct term_batch pending;
    bool gathers;             /* Terms have been collected since the last seal. */
    bool cut;                 /* `pending` lacks some messages. */
    struct term_batch sealed; /* The terms of the commit under way. */
    bool sealed_gathers;
    bool sealed_cut;
    struct recent_terms recent; /* Gets every message. */
    /* What indexing all added messages would take: the sum of their terms and their KiB. */
    _Atomic uint64_t work;
    atomic_bool wanted;
    pthread_mutex_t mutex; /* Guards what follows. */
    struct term_batch ready;
    bool complete;
};

void term_feed_open(struct term_feed *feed);
void term_feed_close(struct term_feed *feed);

/* Adds a message of `size` bytes whose id is above all earlier ones. Thread: the writer. */
void term_feed_add(struct term_feed *feed, const struct message *message, size_t size);
/* Call it when a commit begins, after the previous one has ended. Thread: the writer. */
void term_feed_seal(struct term_feed *feed);
/* Call it when new views see the sealed messages. Thread: the writer. */
void term_feed_commit(struct term_feed *feed);
/* Takes what was committed since the last call; every later view sees it. The caller closes the
 * batch. Returns false if it is incomplete. Thread: the index's. */
bool term_feed_take(struct term_feed *feed, struct term_batch *ret_batch);

#endif
