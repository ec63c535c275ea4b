/* sender_queue.h - lets a publisher's next request begin as soon as one has succeeded, without a trip
 * to the loop.
 *
 * A ticket with `send.in_flight_max` waits here while its publisher has that many requests in flight.
 * It goes back unsent as soon as one of them has not succeeded, so that the loop decides about the
 * others. Its permit is checked when it begins, like that of any request.
 * Thread: its sender. */
#ifndef POSTOFFICE_TARGETS_SENDER_QUEUE_H
#define POSTOFFICE_TARGETS_SENDER_QUEUE_H

#include "sender_ticket.h"

/* A zero-initialised queue is empty. */
struct sender_queue {
    struct table lanes; /* By publisher, for those with tickets. */
    LIST_HEAD(, lane) waiting;
};

/* Counts a new ticket. Returns true if it may begin at once; otherwise the queue keeps it, or
 * appends it to `unsent`. */
bool sender_queue_add(struct sender_queue *queue, struct ticket *ticket,
                      struct queue_items *unsent);
/* Returns a kept ticket that may begin now, or NULL. */
struct ticket *sender_queue_next(struct sender_queue *queue);
/* Notes the end of a ticket that had begun. This and the next two append to `unsent`. */
void sender_queue_ended(struct sender_queue *queue, const struct ticket *ticket,
                        struct queue_items *unsent);
/* Gives up the kept tickets of a publisher; 0: of all. */
void sender_queue_recall(struct sender_queue *queue, uint32_t publisher_id,
                         struct queue_items *unsent);
/* Gives up those of the publishers whose first one has waited for long. Call it every second. */
void sender_queue_sweep(struct sender_queue *queue, uint64_t wall_ms, struct queue_items *unsent);
/* No ticket may be left. */
void sender_queue_close(struct sender_queue *queue);

#endif
