/* command_share.h - bounds the work of one log entry, because no other entry is applied meanwhile.
 *
 *     commands                              bound
 *     messages, grants, outcomes, and all   the entry's bytes: BOUND_ENTRY_BYTES_TARGET, and one more
 *       others that name what they change     command. A request is stored as a whole
 *     room in a full topic; releases        apply counts them for the entry: struct entry_spending
 *     retention, purges, replays, packing   the leader has one bounded step of each in flight
 *     a takeover                            the open positions; there is one in a term
 *     users' requests that walk a topic's   their *shares*. The proposer ends an entry that has
 *       publishers, replays, or runs          ENTRY_SHARES
 *
 * One message is always changed at all publishers of its topic at once, however many they are.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H
#define POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H

#include "command.h"

enum { ENTRY_SHARES = 32 };

uint32_t command_shares(const struct command *command);

#endif
