/* inbox_delay.h - computes when a webhook is due, if its inbox delays webhooks.
 *
 * A delayed webhook is stored as a scheduled message. Scheduled messages get their positions in the
 * order of due time, and then of id. Webhooks with a key must keep their order. So such a webhook
 * must not be due before an earlier one, nor bypass the schedule while an earlier one waits there.
 * Three rules ensure that:
 *
 * - The delay counts from the log's clock, which a new leader cannot set back.
 * - When a user shortens the delay, apply stores the latest due time so far in the inbox's
 *   `not_before_ms`. No later webhook with a key is due before that time. The leader proposes no
 *   webhook until the change of the delay is applied.
 * - After such a change, a webhook with a key is scheduled even if it has no delay, as long as
 *   other messages wait in the schedule.
 *
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_INBOX_DELAY_H
#define POSTOFFICE_STORAGE_MODEL_INBOX_DELAY_H

#include "model.h"

/* Returns the time from which a webhook's delay counts: the later of the leader's clock (`own_ms`)
 * and the log's clock (`log_ms`). If the log's clock has jumped far ahead, it returns `own_ms`.
 * That keeps webhooks from waiting until the real time has caught up. */
uint64_t inbox_delay_start_ms(uint64_t own_ms, uint64_t log_ms);

/* Returns the webhook's due time, for its `schedule_ms`; 0: it is due at once. `start_ms` comes
 * from inbox_delay_start_ms().
 *
 * With `others_wait`, the webhook does not overtake a scheduled message that is due by
 * inbox_delay_soonest_ms(). Set it if there may be one. */
uint64_t inbox_delay_due_ms(const struct inbox_options *inbox, const struct message *webhook,
                            uint64_t start_ms, bool others_wait);

/* Returns the earliest due time that still puts a webhook into the schedule. A webhook that is due
 * at `start_ms` itself would bypass the schedule. */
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
