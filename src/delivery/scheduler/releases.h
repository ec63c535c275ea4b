/* releases.h - when the scheduled messages of each topic are due; without I/O.
 *
 *     scheduled, or loaded --> WAITING --due--> release proposed --applied-->
 *          ^                                         when is the next one due?
 *          +------------------ read from the store <-------------------+
 *
 * A topic's release is proposed when its first message is due, never earlier, and one at a time.
 * Applying it checks the log's clock again.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_RELEASES_H
#define POSTOFFICE_DELIVERY_RELEASES_H

#include "base/table.h"
#include "base/timer_heap.h"

/* Zero-initialised: empty. */
struct releases {
    struct table topics;
    struct timer_heap timers;
};

/* A message of the topic is scheduled for this time. */
void releases_scheduled(struct releases *releases, uint32_t topic_id, uint64_t due_ms);
/* Returns the next topic whose release must be proposed now; 0: none. The topic rests until
 * releases_known(). */
uint32_t releases_take(struct releases *releases, uint64_t now_ms);
/* The release was applied or refused, and the store says when the next message is due; 0: there is
 * none. */
void releases_known(struct releases *releases, uint32_t topic_id, uint64_t due_ms);
/* Returns whether messages of the topic may be due, and not released yet. */
bool releases_may_be_due(const struct releases *releases, uint32_t topic_id, uint64_t now_ms);
void releases_forget(struct releases *releases, uint32_t topic_id);
uint64_t releases_first_ms(const struct releases *releases); /* 0: none. */
void releases_close(struct releases *releases);

#endif
