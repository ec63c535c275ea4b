/* losses.h - remembers which topics refuse messages, and which have lost undelivered ones
 * without a user's action. The store keeps neither.
 *
 * Every node follows the log, so a new leader knows as much as the old one; a restart forgets it.
 * Only the leader logs a loss and adds it to its totals.
 * No clock. Thread: the loop. */
#ifndef POSTOFFICE_EVENTS_LOSSES_H
#define POSTOFFICE_EVENTS_LOSSES_H

#include "base/table.h"
#include "storage/query/catalog.h"

/* A loss is no longer reported once nothing was lost for this long. */
enum { LOSS_KEPT_MS = 60 * 60 * 1000 };

struct loss {
    uint64_t count; /* The deliveries lost since `first_ms`; 0: none. */
    uint64_t first_ms;
    uint64_t last_ms;
    uint64_t logged_ms;
};
static inline bool loss_lasts(const struct loss *loss, uint64_t now_ms)
{
    return loss->count > 0 && now_ms < loss->last_ms + LOSS_KEPT_MS;
}

/* What one topic has refused or lost. A change of its limit or of `when_full` resets
 * `refused_ms` and `dropped`. */
struct topic_losses {
    uint32_t topic_id;
    /* When the topic refused its last request for being full; 0: it accepted that request. */
    uint64_t refused_ms;
    struct loss dropped; /* The deliveries that `drop_oldest` has removed. */
    struct loss expired; /* The dead letters that `dead_letter_seconds` has discarded. */
};

/* A zero-initialised struct is empty. */
struct losses {
    struct table topics; /* A struct topic_losses for each topic id. */
    /* When the last new idempotency key was refused; 0: it was accepted. */
    uint64_t keys_refused_ms;
    uint64_t dropped_total;
    uint64_t expired_total;
};
void losses_close(struct losses *losses);

/* Notes the losses of an applied command. Call it before the catalog applies the command. */
void losses_apply(struct losses *losses, const struct catalog *catalog,
                  const struct applied *applied, bool leading);

#endif
