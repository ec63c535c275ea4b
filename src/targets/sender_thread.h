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
    struct wakeup to_loop; /* Sent for results, and when a thread has ended. */
};

struct sender;

/* Starts one of `count` threads. `parts` are the loop's. */
struct sender *sender_new(struct sender_port *port, const struct http_target_parts *parts,
                          uint32_t count);
/* Logs that the system is out of threads or descriptors and exits, unless the errno is 0. */
void sender_check_start(int number);

/* Takes an order from the heap, which waits for sender_flush(). */
void sender_order(struct sender *sender, struct order *order);
void sender_flush(struct sender *sender);

/* Call it once a second. Returns the number of calls in a row before which the thread has made no
 * progress, although the previous call woke it. */
uint32_t sender_check(struct sender *sender);
uint64_t sender_busy_us(struct sender *sender);

/* Returns whether the thread has obeyed ORDER_STOP. */
bool sender_has_ended(const struct sender *sender);
/* Once all threads have ended: closes its connections, and returns its tickets without results. */
void sender_free(struct sender *sender);

#endif
