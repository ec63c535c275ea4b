/* producers.h - counts accepted and refused messages by the name of the token that has sent them.
 *
 * The node that runs the handler counts what it accepts, and the refused lines of a batch. The node
 * that the client has reached counts a request that is refused as a whole, because only it knows
 * whether the request is tried again. So each message counts once in the sum of all nodes.
 *
 * Names come from tokens, so strangers cannot add series. All is in memory, and times are monotonic.
 * No I/O. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_PRODUCERS_H
#define POSTOFFICE_HTTP_PRODUCERS_H

#include "base/bounds.h"
#include "base/codec.h"

/* No token can have these names. The first stands for secrets that the node does not know, the
 * second for the tokens beyond BOUND_METRICS_PRODUCERS. */
#define PRODUCER_UNKNOWN "(unknown)"
#define PRODUCER_OTHER "(other)"

struct producer {
    char name[BOUND_TOKEN_NAME + 1];
    uint64_t accepted;
    uint64_t refused;
    uint64_t last_ms;
};

/* The refused lines of batches without idempotency keys, whose sender may read only the status. */
struct lost_lines {
    uint64_t count;
    uint64_t last_ms;
    const char *code;                /* The first error of the last such batch. */
    char name[BOUND_TOKEN_NAME + 1]; /* The token of that batch. */
};

/* It is ready for use when zeroed. */
struct producers {
    struct producer all[BOUND_METRICS_PRODUCERS + BOUND_METRICS_TROUBLED]; /* Sorted by name. */
    uint32_t count;
    struct producer unknown, other;
    struct lost_lines lost;
};

void producers_count(struct producers *producers, struct slice name, uint64_t accepted,
                     uint64_t refused, uint64_t now_ms);

/* `code` must be a static text. */
void producers_note_lost(struct producers *producers, struct slice name, uint64_t lines,
                         const char *code, uint64_t now_ms);
/* Returns NULL if no line was lost in the last quarter of an hour. */
const struct lost_lines *producers_lost(const struct producers *producers, uint64_t now_ms);

/* Returns the name of the next token that may publish, or an empty slice. *place is 0 at first. */
typedef struct slice producers_next(void *context, uint32_t *place);

/* Writes the counters for Prometheus. Unused tokens get zeros, or rate() would miss their first
 * messages. `next` may be NULL. */
void producers_write(const struct producers *producers, producers_next *next, void *context,
                     struct encoder *out);

#endif
