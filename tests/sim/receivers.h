/* receivers.h - the publishers' targets. They are quick, slow, failing, away, busy or limited, and each
 * refuses some messages in any mode. A request goes out a moment after it was dispatched, if the
 * leader may still send. A receiver may accept a message without its sender ever learning of it. */
#ifndef POSTOFFICE_TESTS_SIM_RECEIVERS_H
#define POSTOFFICE_TESTS_SIM_RECEIVERS_H

#include "ledger.h"
#include "src/delivery/scheduler/scheduler.h"

enum receiver_mode {
    RECEIVER_QUICK,
    RECEIVER_SLOW,
    RECEIVER_FAILING,
    RECEIVER_AWAY,
    RECEIVER_BUSY,    /* Answers 503 with Retry-After, mostly. */
    RECEIVER_LIMITED, /* Answers a bare 429 beyond its rate. */
    RECEIVER_MODES
};

struct receivers {
    enum receiver_mode modes[PUBLISHERS_MAX + 1];
    uint64_t free_ms[PUBLISHERS_MAX + 1]; /* When a limited one takes the next request. */
    struct request *filling;              /* More messages of it follow; NULL: none. */
    /* A scene sets these for all receivers; 0: as usual. */
    uint64_t connecting_ms;
    uint64_t working_ms;
    uint16_t status; /* An error, which has a Retry-After if it is 503. */
};

/* Takes a message of a request from the node's leadership. */
void receivers_send(struct node *node, const struct delivery_send *send);
/* Takes a request that a poll has fetched, which was dispatched when entry `index` was applied. With
 * `is_lost` the poll's client has gone. */
void receivers_take_fetched(struct node *node, const struct delivery_send *send, uint64_t index,
                            uint64_t receipt, bool is_lost);

#endif
