/* token_cache.h - when a token that expires is fetched, used and dropped; without I/O.
 *
 *     (none) --use--> fetch --put--> ready --soon expires, use--> fetch, still ready
 *        ^              |              |
 *        |              +--fail--> missing, until the backoff is over
 *        +--expired, or refused by the server that it is for--+
 *
 * The user fetches the token when token_cache_use() says so, and reports how that ended by
 * token_cache_put() or token_cache_fail(). One fetch runs at a time. Times are those of clock_ms(),
 * which never runs back.
 * Thread: one at a time. */
#ifndef POSTOFFICE_TARGETS_TOKEN_CACHE_H
#define POSTOFFICE_TARGETS_TOKEN_CACHE_H

#include "base/slice.h"

#include <stdint.h>

enum {
    TOKEN_SECONDS = 3600, /* The lifetime of a token that does not state its own. */
    TOKEN_SECONDS_MAX = 24 * 3600,
};

/* A zeroed cache has no token. */
struct token_cache {
    char *header; /* "authorization: Bearer ..."; NULL: none. */
    bool fetching;

    /* Private. */
    uint64_t renew_ms;
    uint64_t expires_ms;
    uint64_t fetch_ms;   /* The earliest time for the next fetch; 0: at once. */
    uint64_t backoff_ms; /* The wait after the last failed fetch; 0: the last fetch succeeded. */
    uint64_t next_refuse_ms; /* A refusal before this time does not drop the token. */
};

enum token_state {
    TOKEN_READY,   /* Use the header. */
    TOKEN_AWAITED, /* A fetch is under way. */
    TOKEN_MISSING, /* The last fetch failed, and the next one is not due yet. */
};

/* Decides about a request that needs a token. Sets *ret_fetch if the caller must begin a fetch
 * now. */
enum token_state token_cache_use(struct token_cache *cache, uint64_t now_ms, bool *ret_fetch);
/* Stores a fetched token that is valid for `seconds`. */
void token_cache_put(struct token_cache *cache, struct slice token, uint64_t seconds,
                     uint64_t now_ms);
void token_cache_fail(struct token_cache *cache, uint64_t now_ms);

/* Notes that a server has refused a request with this header. Returns whether another
 * attempt with token_cache_use() is worthwhile, because the token is now dropped or was
 * already replaced. Drops are limited, so a server that refuses every token does not cause
 * a fetch for each request. */
bool token_cache_refused(struct token_cache *cache, const char *header, uint64_t now_ms);

/* Frees the token and resets the cache, even if a fetch was under way. */
void token_cache_close(struct token_cache *cache);

#endif
