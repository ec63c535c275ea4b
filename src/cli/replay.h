/* replay.h - what the commands share that act on many of a publisher's messages.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_REPLAY_H
#define POSTOFFICE_CLI_REPLAY_H

#include "client.h"

/* Which messages, for POST /api/publishers/ID/replay. */
extern const struct flag replay_filters[];

/* Follows a replay until it has ended, on standard error if that is a terminal. Returns
 * the last answer; `path` is /api/replays/ID. Once the replay is known to run (`started`),
 * this waits a minute for a node that does not answer. */
struct answer replay_watch(struct client *client, const char *path,
                           bool started);

/* Nothing stands against it; no exit status. */
enum { STATUS_GO_ON = -1 };
/* Counts what the flags of this call would discard, shows the number and asks, unless
 * this is a script or --force is given. Returns STATUS_GO_ON, or the exit status when
 * that was all. */
int discard_ask(const struct invocation *invocation, struct client *client,
                const char *path);

#endif
