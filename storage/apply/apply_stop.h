/* apply_stop.h - how a discard or a replay's cancel reaches the deliveries that are open.
 *
 * A *stop* marks an open delivery, and leaves it open. So the delivery keeps its place in the order,
 * and a success still counts as delivered. The leader begins no request for it, and every other end
 * carries out the stop: a failure, a withdrawal or a takeover.
 *
 * A discard of many messages goes through them in steps. Until it is done, each delivery that is
 * opened is checked against it, so nothing has to wait for the steps. Such a delivery is never sent,
 * and counts as `discarded` at once. One that was already open at the discard's start counts as
 * `ambiguous` until it has ended.
 *
 * The later decision wins: a retry, or a later replay of the discarded messages, clears the mark of a
 * discard, and no discard that began before takes the delivery again. Only one that goes back into the
 * backlog has no row to remember that in.
 *
 * Below FEATURE_LEVEL_STOP, nothing is marked.
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the store's. */
#ifndef POSTOFFICE_STORAGE_APPLY_STOP_H
#define POSTOFFICE_STORAGE_APPLY_STOP_H

#include "storage/apply/apply.h"

/* Marks an open delivery for a discard of its message alone. Replays up to the id `outranks` do not
 * clear the mark. */
int stop_by_request(struct store *store, struct publisher_state *publisher,
                    struct open_position *open, uint32_t outranks, struct error *error);
/* Marks the open deliveries that a new discard selects, and counts them in `job`. */
int stop_by_discard(struct store *store, struct publisher_state *publisher, struct replay *job,
                    struct error *error);
/* Marks the open deliveries of a replay that is being cancelled. `publisher` may be NULL. */
int stop_by_cancel(struct store *store, struct publisher_state *publisher, const struct replay *job,
                   struct error *error);
/* Marks those of the positions that a running discard selects and has yet to reach. Call it for all
 * positions that a command opens, with the state that they have had until now. */
int stop_opened(struct store *store, struct publisher_state *publisher, const uint64_t *positions,
                uint32_t count, enum delivery_state state, struct error *error);

/* Clears the mark of a discard. Discards up to the id `outranks` do not take the delivery again. */
int stop_undo(struct store *store, struct publisher_state *publisher, struct open_position *open,
              uint32_t outranks, struct error *error);

/* Call this for an unknown outcome under AT_MOST_ONCE. It clears the mark of a discard of many
 * messages, because a replay that undoes that discard would otherwise send the message twice. */
void stop_leave_ambiguous(struct open_position *open);

/* Carries out the stop of a delivery that is no longer open, unless it was delivered. `open` is a
 * copy of its former entry, and `state` is what the delivery has become. */
int stop_carry_out(struct store *store, struct publisher_state *publisher,
                   const struct open_position *open, enum delivery_state state,
                   struct error *error);

/* Finds out whether a discard of the publisher is still selecting. */
int stop_is_discarding(struct store *store, uint32_t publisher_id, bool *ret_is_discarding,
                       struct error *error);
/* Keeps the store's list of running discards up to date. Call it for each replay that is stored. */
void stop_note_replay(struct store *store, const struct replay *job);

#endif
