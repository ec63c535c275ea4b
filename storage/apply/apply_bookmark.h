/* apply_bookmark.h - marks a backlog that a change has made unneeded, so that retention spares it.
 *
 * Deleting a publisher, or changing its filter, can settle a whole backlog at once. Unlike a
 * discard, that leaves no row with a time, so retention would remove the old messages before anybody
 * could undo the change. Apply therefore stores a *bookmark* in the topic's row: the first position
 * that the publisher was waiting for, and the time of the change. An EXPIRE with
 * `bookmark_cutoff_ms` ends there, even if the leader proposed it before the change.
 *
 * A topic has one bookmark. A further change can move it back, but does not renew its time, or
 * repeated changes would suspend retention for ever. The leader decides how long the bookmark
 * counts, and then removes it (src/leader/retention.h).
 *
 * Early retention would remove a backlog within seconds, so each change needs a whole hour there. For
 * that, the topic also has two *slips*: the bookmarks of the changes in an even and in an odd hour, each
 * with the time of its last change. They are never removed, only overwritten.
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_APPLY_BOOKMARK_H
#define POSTOFFICE_STORAGE_APPLY_BOOKMARK_H

#include "storage/apply/apply.h"

/* A publisher that keeps up gets no bookmark, which would only take the place of a later one. The
 * results of apply depend on this age of its first waiting message. */
enum { BOOKMARK_AGE_MS = 5000 };
enum { SLIP_MS = 3600 * 1000 };

/* Bookmarks the publisher's backlog. Call it before the change. */
int bookmark_set(struct store *store, const struct publisher_state *publisher, uint64_t time_ms,
                 struct error *error);

/* Removes the topic's bookmark, unless it was set after `cutoff_ms`. */
void bookmark_end(struct store *store, struct topic_state *topic, uint64_t cutoff_ms);

#endif
