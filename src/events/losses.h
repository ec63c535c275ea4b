/* losses.h - remembers which topics refuse messages, and which have lost undelivered ones without a
 * person's act. The store keeps neither.
 *
 * Every node follows the log, so a new leader knows as much as the old one; a restart forgets it.
 * Only the leader logs a loss and adds it to its totals.
 * No clock. Thread: the loop. */
#ifndef POSTOFFICE_EVENTS_LOSSES_H
#define POSTOFFICE_EVENTS_LOSSES_H

#include "base/table.h"
#include "storage/query/catalog.h"

/* A loss is over once nothing was lost for so long. */
enum { LOSS_KEPT_MS = 60 * 60 * 1000 };

struct loss {
    uint64_t count; /* Deliveries since `first_ms`; 0: none. */
    uint64_t first_ms;
    uint64_t last_ms;
    uint64_t logged_ms;
};
static inline bool loss_lasts(const struct loss *loss, uint64_t now_ms)
{
    return loss->count > 0 && now_ms < loss->last_ms + LOSS_KEPT_MS;
}

/* A change of the topic's limit or `when_full` ends its refusal and its dropping. */
struct topic_losses {
    uint32_t topic_id;
    uint64_t refused_ms; /* Its last request found it full then; 0: that was accepted. */
    struct loss dropped; /* By `drop_oldest`. */
    struct loss expired; /* Dead letters, by `dead_letter_seconds`. */
};

/* Zero-initialised: empty. */
struct losses {
    struct table topics;      /* struct topic_losses */
    uint64_t keys_refused_ms; /* The last new idempotency key was refused then; 0: it was not. */
    uint64_t dropped_total;
    uint64_t expired_total;
};
void losses_close(struct losses *losses);

/* Takes an applied command. Call it before the catalog applies the command. */
void losses_apply(struct losses *losses, const struct catalog *catalog,
                  const struct applied *applied, bool leading);

#endif
