/* event_wait.h - waits for events from a node (GET /api/events), instead of polling it often.
 *
 * It reports only that something has happened; the caller then asks the node. The caller also polls
 * now and then, so lost events do no harm. A broken stream is resumed after the last event. Thread:
 * main. */
#ifndef POSTOFFICE_CLI_EVENT_WAIT_H
#define POSTOFFICE_CLI_EVENT_WAIT_H

#include "client.h"

struct event_wait;

/* Starts waiting for events. It copies `path`, which includes the query, and borrows the
 * client. Never returns NULL. */
struct event_wait *event_wait_new(const struct client *client, const char *path);
void event_wait_free(struct event_wait *wait); /* NULL is fine. */

/* Returns when an event has arrived since the last call, when the stream has broken, or after
 * `most_ms`. */
void event_wait(struct event_wait *wait, uint64_t most_ms);

#endif
