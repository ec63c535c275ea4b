/* recent_terms.h - the keys and attributes of the newest messages, in a ring in memory.
 *
 * The search index lags by tens of thousands of messages, which is more than a page of a
 * search can examine. The ring leads to the few of them that may have a term. It has no lock,
 * because searches run at a low priority, and apply must not wait for one.
 * Thread: the writer adds; any thread finds. */
#ifndef POSTOFFICE_STORAGE_RECENT_TERMS_H
#define POSTOFFICE_STORAGE_RECENT_TERMS_H

#include "storage/tables/search_term.h"

#include <stdatomic.h>

/* 4 MiB: ten seconds of 17,000 messages a second with three terms each. */
enum { RECENT_TERMS = 512 * 1024 };

struct recent_terms {
    _Atomic uint64_t *ring; /* Message id u48, hash of topic and term u16. */
    _Atomic uint64_t added;
};

void recent_terms_open(struct recent_terms *recent);
void recent_terms_close(struct recent_terms *recent);

/* Call it for every message, in the order of the ids. */
void recent_terms_add(struct recent_terms *recent, uint64_t id, const struct term_entry *entries,
                      uint32_t count);

struct recent_query {
    uint64_t hash;
    const uint32_t *topics;
    uint32_t topic_count;
    uint64_t after_id;
    uint64_t last_id; /* It must have been added, if it ever is. */
};

struct recent_found {
    uint64_t after_id;   /* The ring knows only later messages. Not below the query's. */
    const uint64_t *ids; /* Descending: all of those with the term, and a few others. */
    size_t count;
};

struct recent_found recent_terms_find(const struct recent_terms *recent,
                                      const struct recent_query *query, struct arena *arena);

#endif
