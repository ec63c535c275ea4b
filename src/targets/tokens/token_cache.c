#include "token_cache.h"

#include "base/codec.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    /* How long before its expiry a token is renewed, as in Google's libraries. For a
     * short-lived token it is a quarter of its lifetime. */
    RENEW_MS = 225 * 1000,
    BACKOFF_MS = 2000,
    BACKOFF_MS_MAX = 60 * 1000,
    /* The wait after a fetch has returned the same token. Some servers do that until it has
     * expired. */
    SAME_TOKEN_MS = 10 * 1000,
    REFUSE_MS = 10 * 1000,
};

enum token_state token_cache_use(struct token_cache *cache, uint64_t now_ms, bool *ret_fetch)
{
    bool valid = cache->header != NULL && now_ms < cache->expires_ms;
    bool allowed = now_ms >= cache->fetch_ms ||
                   /* Without a valid token, fetch at once unless the last fetch failed. */
                   (!valid && cache->backoff_ms == 0);
    *ret_fetch = !cache->fetching && allowed && (!valid || now_ms >= cache->renew_ms);
    cache->fetching |= *ret_fetch;
    if (valid)
        return TOKEN_READY;
    return cache->fetching ? TOKEN_AWAITED : TOKEN_MISSING;
}

static char *header_of(struct slice token)
{
    struct encoder line = {0};
    encoder_bytes(&line, slice_text("authorization: Bearer "));
    encoder_bytes(&line, token);
    char *header = memory_text(encoder_text(&line));
    encoder_close(&line);
    return header;
}

void token_cache_put(struct token_cache *cache, struct slice token, uint64_t seconds,
                     uint64_t now_ms)
{
    char *header = header_of(token);
    bool same = cache->header != NULL && strcmp(cache->header, header) == 0;
    uint64_t life_ms = (seconds < TOKEN_SECONDS_MAX ? seconds : TOKEN_SECONDS_MAX) * 1000u;
    uint64_t early_ms = life_ms / 4 < RENEW_MS ? life_ms / 4 : RENEW_MS;
    free(cache->header);
    cache->header = header;
    cache->fetching = false;
    cache->expires_ms = now_ms + life_ms;
    cache->renew_ms = cache->expires_ms - early_ms;
    cache->fetch_ms = same ? now_ms + SAME_TOKEN_MS : 0;
    cache->backoff_ms = 0;
}

void token_cache_fail(struct token_cache *cache, uint64_t now_ms)
{
    uint64_t next_ms = cache->backoff_ms * 2;
    cache->fetching = false;
    cache->backoff_ms = next_ms < BACKOFF_MS       ? BACKOFF_MS
                        : next_ms > BACKOFF_MS_MAX ? BACKOFF_MS_MAX
                                                   : next_ms;
    cache->fetch_ms = now_ms + cache->backoff_ms;
}

bool token_cache_refused(struct token_cache *cache, const char *header, uint64_t now_ms)
{
    if (cache->header == NULL || strcmp(cache->header, header) != 0 || cache->expires_ms == 0)
        return true;
    if (now_ms < cache->next_refuse_ms)
        return false;
    cache->next_refuse_ms = now_ms + REFUSE_MS;
    cache->expires_ms = 0;
    return true;
}

void token_cache_close(struct token_cache *cache)
{
    free(cache->header);
    *cache = (struct token_cache){0};
}
