/* pull_target.h - delivers to HTTP targets (http_target.h) whose URL is pull://.
 *
 * Their receivers poll for the requests. This module writes each request as JSON when a poll
 * fetches it, and reports the result that a later poll brings. src/delivery/pull/pull_queue.h
 * decides which poll gets which request.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_PULL_TARGET_H
#define POSTOFFICE_TARGETS_PULL_TARGET_H

#include "base/json_write.h"
#include "src/delivery/pull/pull_queue.h"

#include <uv.h>

struct pull_target;

/* Called when the polls that could fetch this publisher's requests have changed, for example
 * because a new poll has arrived. Returns whether the publisher has messages to send. */
typedef bool (*pull_wake)(void *context, uint32_t publisher_id);
/* Called when a poll has ended, and must be answered. */
typedef void (*pull_done)(void *context, struct pull_answer *answer);

struct pull_target *pull_target_new(uv_loop_t *loop, uint32_t polls_max);
void pull_target_attach_delivery(struct pull_target *target, pull_wake wake, void *context);
void pull_target_attach_api(struct pull_target *target, pull_done done, void *context);
/* Drops all requests and polls. The memory is freed in the loop's next turn. */
void pull_target_close(struct pull_target *target);

/* ---- Queueing requests, for the scheduler (see struct delivery_port and delivery_target) ---- */

struct demand pull_target_demand(struct pull_target *target, uint32_t publisher_id,
                                 const struct publisher_options *options, struct slice topic);
/* Queues a delivery's request until a poll fetches it. `port` is borrowed until the request has
 * ended. */
void pull_target_send(struct pull_target *target, const struct target_port *port,
                      const struct delivery_send *send, const char *public_id);
void pull_target_recall(struct pull_target *target, uint32_t publisher_id);
void pull_target_cancel(struct pull_target *target, uint32_t publisher_id);

/* ---- Serving the receivers' polls, for the API ---- */

/* Handles a receiver's poll. A poll carries the results of the requests that the receiver has
 * fetched earlier. These are reported first, and then the poll waits for new requests. A result
 * that matches no fetched request gets `is_stale` set. Errors: those of pull_queue_poll(). */
int pull_target_poll(struct pull_target *target, const struct pull_poll *poll, uint64_t ticket);
/* Writes the answer to a poll. It takes the poll's requests from the queue, and writes each as an
 * element of a JSON list. */
void pull_target_write(struct pull_target *target, struct pull_answer *answer,
                       struct json_writer *json);
/* Ends all polls, and lets no poll wait from now on. */
void pull_target_stop(struct pull_target *target);

/* Returns since when nobody has polled for the publisher's requests, by the wall clock. Returns 0
 * if the receiver does not count as absent yet; a short pause between polls is normal
 * (pull_queue.h). */
uint64_t pull_target_absent_ms(struct pull_target *target, uint32_t publisher_id);
const struct pull_queue *pull_target_queue(const struct pull_target *target);

#endif
