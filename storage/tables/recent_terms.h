/* recent_terms.h - the keys and attributes of the newest messages, in a ring in memory.
 *
 * The search index lags by tens of thousands of messages, which is more than a search can examine
 * for one page of results. The ring tells which few of those messages may have a given term. It has
 * no lock, because searches run at a low priority, and apply must not wait for one.
 * Thread: the writer adds; any thread finds. */
#ifndef POSTOFFICE_STORAGE_RECENT_TERMS_H
#define POSTOFFICE_STORAGE_RECENT_TERMS_H

#include "storage/tables/search_term.h"

#include <stdatomic.h>

/* The size of the ring. It takes 4 MiB, and holds ten seconds of 17,000 messages a second with
 * three terms each. */
enum { RECENT_TERMS = 512 * 1024 };

struct recent_terms {
    /* The entries: a message's id (48 bits), and a hash of topic and term (16 bits). */
    _Atomic uint64_t *ring;
    _Atomic uint64_t added;
};

void recent_terms_open(struct recent_terms *recent);
void recent_terms_close(struct recent_terms *recent);

/* Call it for every message, in the order of the ids. */
void recent_terms_add(struct recent_terms *recent, uint64_t id, const struct term_entry *entries,
                      uint32_t count);

struct recent_query {
    uint32_t hash;
    const uint32_t *topics;
    uint32_t topic_count;
    uint64_t after_id;
    /* The highest id to find. If this message is added to the ring at all, that must have happened
     * already. */
    uint64_t last_id;
};

struct recent_found {
    /* The result covers only the messages after this id, because the ring has forgotten earlier
     * ones. It is at least the query's `after_id`. */
    uint64_t after_id;
    /* The ids of all those messages that have the term, and of a few others, descending. */
    const uint64_t *ids;
    size_t count;
};

struct recent_found recent_terms_find(const struct recent_terms *recent,
                                      const struct recent_query *query, struct arena *arena);

#endif
