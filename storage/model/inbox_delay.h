/* inbox_delay.h - when a webhook of an inbox with a delay is due.
 *
 * Scheduled messages get their positions by due time, and then by id. So webhooks with a key keep
 * their order under two conditions: none is due before an earlier one, and none skips the schedule
 * while an earlier one is in it. Three rules ensure that:
 *
 * - The delay counts from the log's clock, which a new leader cannot set back.
 * - When the delay gets shorter, apply stores the latest due time so far in the inbox's
 *   `not_before_ms`. No later webhook with a key is due before that time. The leader proposes no
 *   webhook while the change of the delay is in flight.
 * - From then on, a webhook without a delay still goes through the schedule while others are in it.
 *
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_INBOX_DELAY_H
#define POSTOFFICE_STORAGE_MODEL_INBOX_DELAY_H

#include "model.h"

/* Returns the time from which a webhook's delay counts. That is the later of the leader's clock
 * (`own_ms`) and the log's clock, unless the log's clock has jumped far ahead. */
uint64_t inbox_delay_start_ms(uint64_t own_ms, uint64_t log_ms);

/* Returns the webhook's due time, to store in its `schedule_ms`; 0: it is due at once. Set
 * `others_wait` if the topic may still have a scheduled message that is due by
 * inbox_delay_soonest_ms(). */
uint64_t inbox_delay_due_ms(const struct inbox_options *inbox, const struct message *webhook,
                            uint64_t start_ms, bool others_wait);

/* Returns the earliest time for which a message can be scheduled. */
static inline uint64_t inbox_delay_soonest_ms(uint64_t start_ms)
{
    return start_ms + 1;
}

/* Returns a time by which all webhooks that the inbox has accepted so far are due. `log_ms` is the
 * current time of the log's clock. */
uint64_t inbox_delay_latest_ms(const struct inbox_options *inbox, uint64_t log_ms);

static inline bool inbox_delay_shrinks(const struct inbox_options *stored,
                                       const struct inbox_options *changed)
{
    return changed->delay_seconds < stored->delay_seconds;
}

#endif
