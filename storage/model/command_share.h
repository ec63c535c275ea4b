/* command_share.h - bounds the work of one log entry, because no other entry is applied meanwhile.
 *
 * Each kind of command has its own bound:
 *
 * - Messages, grants, outcomes, and all other commands that list what they change, are bounded by
 *   the entry's size. An entry holds BOUND_ENTRY_BYTES_TARGET, plus one more command, because a
 *   request is never split.
 * - Making room in a full topic, and releasing scheduled messages, are bounded by budgets that
 *   apply keeps for each entry (struct entry_spending).
 * - Retention, purges, replays and packing work in bounded steps, and the leader has only one step
 *   of each in flight.
 * - A takeover is bounded by the number of open positions, and happens once in a term.
 * - A user's request that walks through a topic's publishers, replays or runs has a cost in
 *   *shares*. The proposer closes an entry once its commands add up to ENTRY_SHARES.
 *
 * A change to one message is always made at all publishers of its topic at once, however many
 * they are.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H
#define POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H

#include "command.h"

enum { ENTRY_SHARES = 32 };

uint32_t command_shares(const struct command *command);

#endif
