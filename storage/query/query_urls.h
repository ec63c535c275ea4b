/* query_urls.h - what the leader needs for the order by URL (src/delivery/pipeline/pipeline_urls.c).
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_QUERY_URLS_H
#define POSTOFFICE_STORAGE_QUERY_URLS_H

#include "storage/query/query.h"

/* Why a message that is neither new nor settled is not being sent. */
enum url_wait {
    URL_OPEN,   /* It is being sent, or about to be. */
    URL_FAILED, /* It waits for a retry, which may be brought forward. */
    URL_HELD,   /* It waits for its key, for its turn, or because the target has asked for that. */
    URL_DEFERRED, /* It waits for its URL. */
};

struct url_message {
    uint64_t position;
    uint64_t url; /* document_hash() */
    enum url_wait wait;
    bool has_key;
};

/* The place of a scan. It begins zeroed, with the retries. The parked messages of each key follow. */
struct url_cursor {
    uint64_t key; /* 0: the retries. */
    uint64_t from;
    bool is_done;
};

/* Returns the next page of a publisher's retries and parked messages, and advances the cursor. */
int query_urls(struct view *view, uint32_t publisher_id, struct url_cursor *cursor,
               struct arena *arena, struct url_message **ret_messages, uint32_t *ret_count,
               struct error *error);
/* Finds out for each position whether its message is settled or removed. */
int query_urls_gone(struct view *view, uint32_t publisher_id, const uint64_t *positions,
                    uint32_t count, struct arena *arena, bool **ret_gone, struct error *error);

#endif
