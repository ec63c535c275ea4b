/* command_share.h - limits the work of applying one log entry, because all later entries must wait.
 *
 * Each kind of command is limited in its own way:
 *
 * - Some commands list all that they change, such as messages, grants and outcomes. The entry's
 *   size limits their work. An entry holds BOUND_ENTRY_BYTES_TARGET. It may exceed that by one
 *   command, because a request is never split.
 * - Making room in a full topic has a budget for each entry. So has releasing scheduled messages
 *   (struct entry_spending).
 * - Retention, purges, replays and compression work in small steps. The leader has only one step of
 *   each in flight.
 * - A new leader's takeover handles only the deliveries in flight, and happens once in a term.
 * - Some requests of users walk through a topic's publishers, replays or stored messages. Each has
 *   a cost, which is measured in *shares*. An entry is full at ENTRY_SHARES.
 *
 * A change to one message is never split. It is made at all publishers of the message's topic at
 * once, however many they are.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H
#define POSTOFFICE_STORAGE_MODEL_COMMAND_SHARE_H

#include "command.h"

enum { ENTRY_SHARES = 32 };

uint32_t command_shares(const struct command *command);

#endif
