/* replay.h - the parts that `replay`, `publisher discard` and `publisher delete` share.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_REPLAY_H
#define POSTOFFICE_CLI_REPLAY_H

#include "src/cli/client/client.h"

/* The flags that select messages for POST /api/publishers/ID/replay. */
extern const struct flag replay_filters[];

/* Polls /api/replays/ID at `path` until the replay has ended, and returns the last answer. Shows
 * the progress if standard error is a terminal. Once the replay is known to run (`started`), it
 * retries for a minute if the node does not answer. */
struct answer replay_watch(struct client *client, const char *path, bool started);

extern const struct subcommand command_replay_start;
/* Prints the result of a dry run. */
void replay_print_count(const json_t *data, bool discards);

/* Warns of what a discard or its dry run cannot stop: requests in flight, and scheduled messages. */
void discard_warn_of_rest(const json_t *data);

/* A result which says that the caller continues; it is not an exit status. */
enum { STATUS_CONTINUE = -1 };
/* Prints how many messages this call would discard, and asks for confirmation on a terminal.
 * Returns STATUS_CONTINUE, or the exit status if nothing is to be discarded. Limits `body` to the
 * messages that were counted. */
int discard_ask(const struct invocation *invocation, struct client *client, const char *path,
                json_t *body);

#endif
