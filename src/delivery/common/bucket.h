/* bucket.h - a token bucket for a publisher's rate limit: each request takes a token.
 *
 * The bucket fills at the rate and holds the tokens of a 25th of a second, at least one. So
 * requests are spread over the second, and no second has more than the rate plus a twentieth,
 * though a request may go out some milliseconds after it has taken its token.
 * Thread: one at a time; plain data. */
#ifndef POSTOFFICE_DELIVERY_BUCKET_H
#define POSTOFFICE_DELIVERY_BUCKET_H

#include <stdint.h>

/* Zero-initialised: no limit. */
struct bucket {
    uint32_t rate;   /* Tokens a minute; 0: no limit. */
    uint64_t filled; /* Sixty-thousandths of a token, ... */
    uint64_t at_ms;  /* ... at this time. */
};

/* Changes the rate and keeps the tokens that still fit. A bucket without a limit begins with one
 * token. */
void bucket_limit(struct bucket *bucket, uint32_t rate, uint64_t now_ms);
/* Takes a token. Returns false if there is none. */
bool bucket_take(struct bucket *bucket, uint64_t now_ms);
/* Returns the number of tokens; UINT32_MAX: no limit. */
uint32_t bucket_level(struct bucket *bucket, uint64_t now_ms);
/* Returns when there is a token: now_ms if there is one already. */
uint64_t bucket_next_ms(struct bucket *bucket, uint64_t now_ms);

#endif
