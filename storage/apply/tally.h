/* tally.h - the totals of all publishers, and the set of those with a backlog or dead letters. Both
 * are updated as the state changes, so that neither a commit nor a list scans all publishers. They
 * are in memory only, and are counted when the store opens.
 * Thread: the store's writer; any for tally_find(). */
#ifndef POSTOFFICE_STORAGE_TALLY_H
#define POSTOFFICE_STORAGE_TALLY_H

#include "base/memory.h"
#include "storage/model/results.h"

#include <pthread.h>

struct store;
struct topic_state;
struct publisher_state;

/* The number of commits whose summaries are kept. An older view finds none. */
enum { TALLY_COMMITS = 4 };

struct tally_summary {
    uint64_t index; /* The last applied entry. */
    struct publisher_totals totals;
    /* A bit for each publisher's id. It is set if the publisher is *busy*: it has a backlog, an
     * open circuit, or dead or ambiguous deliveries. */
    uint64_t *busy;
    size_t words;
};

struct publisher_tally {
    struct tally_summary now;
    /* Topics with new messages since their publishers were counted. */
    uint32_t *topics;
    size_t topics_count;
    size_t topics_capacity;
    pthread_mutex_t mutex; /* Guards the members below. */
    struct tally_summary commits[TALLY_COMMITS];
    uint64_t commits_count;
};

void tally_open(struct publisher_tally *tally);
void tally_close(struct publisher_tally *tally);

/* Counts a publisher that is new or has changed. */
void tally_publisher(struct store *store, struct publisher_state *publisher);
/* Subtracts a publisher that is deleted. */
void tally_remove(struct store *store, struct publisher_state *publisher);
/* Notes that a topic has changed. Its publishers are counted by tally_totals(). */
void tally_topic(struct store *store, struct topic_state *topic);

/* Returns the totals as of the last applied entry. */
struct publisher_totals tally_totals(struct store *store);
/* Saves the current summary, for the views that will see the commit that now begins. */
void tally_commit(struct store *store);

/* Copies the summary of the commit whose last entry is `index`. Returns false if that summary is no
 * longer kept. */
bool tally_find(struct publisher_tally *tally, uint64_t index, struct arena *arena,
                struct tally_summary *ret_summary);
bool tally_is_busy(const struct tally_summary *summary, uint32_t id);
/* Returns the first busy publisher above this id; 0: there is none. */
uint32_t tally_next_busy(const struct tally_summary *summary, uint32_t id);

#endif
