/* search.h - finds messages.
 *
 * Results are sorted by id, newest or oldest first. A search by processed time is sorted by the
 * time of each message's latest matching delivery, then by position. (The position is the id,
 * except for scheduled messages: model.h.)
 *
 * A search reads the source with the fewest candidates (a term of the index, a state, a topic's
 * log, or all messages) and checks the other conditions on each message. Rejected candidates cost
 * time too: a page ends when its budget is spent, short or even empty, and reports how far it got.
 * The next page continues there, so that deep pages cost no more than the first.
 *
 * Errors as in query.h. Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_SEARCH_H
#define POSTOFFICE_STORAGE_SEARCH_H

#include "storage/query/query.h"

struct index;

/* The conditions of a search. Members that are 0, empty or NULL match everything. Times are
 * inclusive. */
struct message_query {
    const uint32_t *reach; /* Topics that the caller may see; NULL: all. */
    uint32_t reach_count;
    uint32_t topic_id;
    uint32_t publisher_id;
    /* The delivery states to find, with the bit 1 << state for each; 0: any. A message matches if
     * one of its deliveries has such a state. */
    uint32_t states;
    /* The condition on the last failure of the matching delivery. */
    struct failure_filter failure;
    struct slice key;
    struct slice event_type; /* The type of the message's event (event_type.h). */
    const struct search_term *terms;
    uint32_t term_count; /* The number of `terms`, at most BOUND_SEARCH_TERMS. */
    struct slice text;   /* Text that the payload must contain. */
    /* The name of a site (a sending cluster) from which the message must have come over a link.
     * Several names, separated by "/", match sites that the message has passed one after
     * another. */
    struct slice site;
    /* The id that a message had in another cluster, to find it after it has arrived over a link.
     * `origin_space` is the id's upper half, and `origin_id` the lower half.
     *
     * Two ids match: the message's public id where it was published, and the id under which the
     * link sent it. The two can differ (provenance.h). */
    uint64_t origin_space;
    uint64_t origin_id;
    bool was_scheduled; /* Only messages that were scheduled for a time after their arrival. */
    uint64_t received_from_ms;
    uint64_t received_to_ms;
    uint64_t processed_from_ms;
    uint64_t processed_to_ms;
    /* Oldest messages come first. This is not possible in a search by processed time. */
    bool oldest_first;
    struct search_cursor cursor; /* Where to continue: `next` of the previous page. */
    uint32_t limit;
    /* The most deliveries that are returned with a message; 0: all. If the topic has more
     * publishers than this, only deliveries that match are returned. */
    uint32_t deliveries_max;
    /* The next members limit the work for one page of results; 0 or NULL: unlimited. At least one
     * message is always examined. */
    uint32_t looks_max; /* The most messages and rows to examine. */
    /* Called every few messages; returns true to end the page. */
    bool (*spent)(void *context);
    void *spent_context;
};
static inline bool message_query_by_processed(const struct message_query *query)
{
    return query->processed_from_ms != 0 || query->processed_to_ms != 0;
}

struct message_page {
    struct message_view *messages;
    uint32_t count;
    struct search_cursor next; /* The cursor of the next page. Its id is 0 if there is none. */
    /* The page is not full, because the search has reached its limit of work (`looks_max` or
     * spent() in the query). */
    bool cut;
    /* The point in the messages' history that the search has reached; 0: all messages were
     * examined. The search has examined all messages newer than this time, or all older ones with
     * `oldest_first`. The value is a time of arrival, except in a search by processed time. */
    uint64_t searched_ms;
};

/* Runs a search. `index` makes it faster and may be NULL: its entries are verified, messages that
 * it lacks are examined, and a damaged index is marked as such and ignored. ERR_NOT_FOUND: no such
 * topic or publisher. ERR_INVALID: the terms make no filter. */
int query_messages(struct view *view, struct index *index, const struct message_query *query,
                   struct arena *arena, struct message_page *ret_page, struct error *error);

#endif
