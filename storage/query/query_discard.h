/* query_discard.h - finds out who or what has discarded a delivery.
 *
 * A delivery's row has only the time of its discard, and `outranks`. The rest is in other rows:
 *
 *     a request for one message   the audit log's row of that message and time
 *     a replay that discards      the replay `outranks`, if it ran at that time
 *     the publisher's disabling   such a replay with `during_pause_ms`
 *     dead_letter_seconds         no row, although the audit log reaches back to that time
 *
 * Old replays and audit rows are removed, and the cause is then unknown. A quota and an erasure
 * remove the message that they discard.
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_QUERY_QUERY_DISCARD_H
#define POSTOFFICE_STORAGE_QUERY_QUERY_DISCARD_H

#include "storage/query/query.h"

/* Fills `explain->discard` for a delivery that is DISCARDED. Its texts are in the arena. */
int query_discard(struct view *view, struct explain *explain, struct arena *arena,
                  struct error *error);

#endif
