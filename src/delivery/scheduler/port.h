/* port.h - the I/O that delivery needs. The leader's dispatcher implements it
 * (src/leader/dispatcher.h); in tests it is a simulation.
 *
 * Each result is reported as an event of the leadership (leadership.h), never before the call has
 * returned. Arguments are copied.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_PORT_H
#define POSTOFFICE_DELIVERY_PORT_H

#include "delivery_read.h"
#include "src/delivery/common/target.h"

struct delivery_port {
    void *context;
    /* Returns whether a proposal would be accepted now. */
    bool (*accepts)(void *context);
    /* Returns whether no other node can lead at this moment. */
    bool (*holds_lease)(void *context);
    /* Proposes a command. Its result is reported with `token`, unless this node is deposed
     * first. */
    void (*propose)(void *context, struct slice command, uint64_t token);
    /* Adds a command to the log entry of the one that was just proposed. Its result is not
     * reported. */
    void (*propose_joined)(void *context, struct slice command);
    /* Lets the command that was just proposed wait a moment, to share the sync of another. */
    void (*let_wait)(void *context);
    /* Ends the wait of all such commands. */
    void (*hurry)(void *context);
    /* Starts a read. It must see everything applied so far, unless the read is `committed`. */
    void (*read)(void *context, const struct delivery_read *read);
    /* Returns the last entry that was applied. */
    uint64_t (*applied_index)(void *context);
    /* Returns the demand of a pull:// target. It is called before each step of a publisher
     * that has such a target, or had one at its last step. It borrows `topic` until
     * cancel(). A change of the demand is reported through leadership_wake(). */
    struct demand (*demand)(void *context, uint32_t publisher_id,
                            const struct publisher_options *options, struct slice topic);
    void (*send)(void *context, const struct delivery_send *send);
    /* Takes back the requests that have not gone out, for one publisher (0: for all). Their
     * permits are already revoked. Their results may be reported before this returns. */
    void (*recall)(void *context, uint32_t publisher_id);
    /* Ends the requests of a publisher, or of all if it is 0. Nothing is reported. */
    void (*cancel)(void *context, uint32_t publisher_id);
    /* Returns the cost, toward BOUND_TURN_BYTES, of the requests that no target has begun
     * yet. May be NULL. */
    size_t (*unbegun_bytes)(void *context);
    /* Requests a call of leadership_run() at this time; 0: none. */
    void (*wake)(void *context, uint64_t at_ms);
    /* Returns a monotonic time, which is used to limit the length of a turn. */
    uint64_t (*clock_us)(void *context);
    /* Fills `bytes` with random data, for ids and seeds. */
    void (*random)(void *context, uint8_t *bytes, size_t length);
};

#endif
