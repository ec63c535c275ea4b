/* park.h - requests that wait for a leader, or for their turn.
 *
 * The loop does all else, too: when it has been busy for long, a large request
 * that has come is handled in its next turn.
 *
 * While a cluster changes its leader, a request that only the leader can
 * answer is certainly not done (ERR_UNAVAILABLE): it waits here for a while and
 * is tried again, here or at the new leader, before its client is told 503.
 * One whose client has gone is not tried any more.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_PARK_H
#define POSTOFFICE_HTTP_PARK_H

#include "http/request.h"

#include <uv.h>

typedef void (*park_handler)(struct request *request);

struct park {
    park_handler first; /* For a request that has waited for its turn. */
    park_handler again; /* For one that has waited for a leader. */
    uv_timer_t timer;   /* Runs while somebody waits. */
    uint64_t *tickets;
    uint32_t count;
    size_t capacity;
    uint32_t wait_ms; /* In all; 0: nobody waits. */
};

void park_init(struct park *park, uv_loop_t *loop, uint32_t wait_ms,
               park_handler first, park_handler again);
/* The timer's handle closes with the others of the server. */
void park_close(struct park *park);

/* True: it waits, and will be tried again. False: it does not (another node
 * waits for it, or it has waited long enough): answer it. */
bool park_request(struct request *request);

/* Has it handled, now or soon. */
void park_begin(struct request *request);

#endif
