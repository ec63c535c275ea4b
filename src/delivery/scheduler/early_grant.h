/* early_grant.h - messages that were proposed but not applied yet, and whose ids are certain
 * because no other command in flight allots any.
 *
 *   proposed --early_grant_add()--> messages --applied--> early_grant_take()
 *                                      |
 *                  granted right behind them, in the same entry
 *
 * So a single message passes through the log once before it is sent, not twice. All messages belong
 * to one command: either all of them are applied, or none.
 * Thread: the loop; no I/O. */
#ifndef POSTOFFICE_DELIVERY_EARLY_GRANT_H
#define POSTOFFICE_DELIVERY_EARLY_GRANT_H

#include "base/bounds.h"
#include "src/delivery/common/shared_message.h"

/* Zero-initialised: empty. */
struct early_grant {
    uint32_t count;
    uint32_t taken; /* Already applied. */
    struct shared_message *messages[BOUND_EARLY_GRANT_MESSAGES];
};

/* Adds a message and takes the reference. */
void early_grant_add(struct early_grant *early, struct shared_message *shared);
/* Returns the next message, which was applied with this position and time, with its reference; NULL
 * if it is none of these. */
struct shared_message *early_grant_take(struct early_grant *early, uint64_t position,
                                        uint64_t received_ms);
/* Empties it: the command was applied, refused or lost. */
void early_grant_end(struct early_grant *early);

#endif
