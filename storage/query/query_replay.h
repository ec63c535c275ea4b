/* query_replay.h - what a replay selects, and how fast.
 *
 * A replay queues its messages only a little ahead of their sending, so that it can be cancelled.
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_QUERY_REPLAY_H
#define POSTOFFICE_STORAGE_QUERY_REPLAY_H

#include "storage/query/query.h"

/* Returns whether a user has asked to send messages again. What a link replays for a restored centre
 * is queued at once, so that it stays ahead of newer messages. */
bool replay_is_paced(const struct replay *replay);

/* As query_replay_feed(), and with the state of each delivery. */
struct replay_slice {
    struct feed_item *items;
    enum delivery_state *states;
    uint32_t count;
    uint64_t upto;
};
int query_replay_slice(struct view *view, const struct replay *replay, uint64_t from,
                       uint32_t count_max, size_t bytes_max, struct arena *arena,
                       struct replay_slice *ret, struct error *error);

/* Finds how many further messages a replay may queue: BOUND_REPLAY_AHEAD, less those that wait to be
 * sent. Messages that have failed and wait for their next attempt do not hold up the rest. A
 * replay that must not wait always has the whole room. */
int query_replay_room(struct view *view, const struct replay *replay, uint64_t now_ms,
                      uint32_t *ret_room, struct error *error);
/* Finds whether a discard's range has messages that an earlier replay has yet to queue. `job` is
 * either of the two; a dry run has the id 0. */
int query_discard_meets_replay(struct view *view, const struct replay *job, bool *ret_meets,
                               struct error *error);
/* Finds the topic's first position that a replay has yet to queue; UINT64_MAX: there is none. */
int query_replays_need(struct view *view, uint32_t topic_id, uint64_t *ret_position,
                       struct error *error);

#endif
