/* sender_thread.h - one sender (senders.h): a thread that takes orders, sends the requests of
 * tickets, and returns the tickets with their results.
 * Thread: the loop calls these functions. */
#ifndef POSTOFFICE_TARGETS_SENDER_THREAD_H
#define POSTOFFICE_TARGETS_SENDER_THREAD_H

#include "base/wakeup.h"
#include "http_target.h"
#include "sender_ticket.h"

/* The order that replaces a sender's copies of the policy and the proxy. */
struct routes {
    struct order order;
    struct address_policy policy;
    struct target_proxy proxy;
};

/* What all senders share with the loop. */
struct sender_port {
    const _Atomic uint64_t *lease_until_ms;
    atomic_size_t unbegun_bytes; /* The weight of the tickets that no sender has begun. */
    struct closings closings;
    struct queue results;  /* The tickets that have ended. */
    struct wakeup to_loop; /* The wakeup for new results, and for a thread that has ended. */
};

struct sender;

/* Starts one sender, of `count` in all. `parts` are those of the main loop. */
struct sender *sender_new(struct sender_port *port, const struct http_target_parts *parts,
                          uint32_t count);
/* Does nothing if the errno `number` is 0. Otherwise logs that a thread cannot start, and exits. */
void sender_check_start(int number);

/* Queues an order until sender_flush(). The order must be on the heap, and the sender takes
 * ownership of it. */
void sender_order(struct sender *sender, struct order *order);
void sender_flush(struct sender *sender);

/* Checks and wakes the thread; call it once a second. Returns for how many checks in a row
 * the thread has made no progress. */
uint32_t sender_check(struct sender *sender);
uint64_t sender_busy_us(struct sender *sender);

/* Returns whether the thread has obeyed ORDER_STOP. */
bool sender_has_ended(const struct sender *sender);
/* Frees the sender: closes its connections, and returns its tickets without results. All
 * threads must have ended. */
void sender_free(struct sender *sender);

#endif
