/* leadership_internal.h - the state shared by two files. leadership.c starts delivery on a new
 * leader, and connects it to the rest of the node. leadership_apply.c reacts to applied
 * commands. */
#ifndef POSTOFFICE_DELIVERY_LEADERSHIP_INTERNAL_H
#define POSTOFFICE_DELIVERY_LEADERSHIP_INTERNAL_H

#include "leadership.h"

enum phase {
    PHASE_IDLE, /* This node is not the leader. */
    /* This node has proposed the TAKEOVER command, which marks the last leader's open deliveries as
     * possibly sent. */
    PHASE_TAKEOVER,
    PHASE_LOADING, /* The state of each publisher is being read from the store. */
    PHASE_RUNNING,
};

struct leadership {
    struct delivery_port port;
    struct leadership_options options;
    const struct catalog *catalog;
    enum phase phase;
    uint32_t epoch;
    struct scheduler *scheduler; /* The scheduler, which exists from PHASE_LOADING on. */
    /* The summed statistics of the schedulers from this node's earlier times as the leader. */
    struct scheduler_statistics before;
    /* When deliveries were last changed during PHASE_LOADING; 0: never. For example, a user has
     * retried, discarded, replayed or erased messages. The loaded state may lack that change, so
     * the pipelines read it again when loading ends. */
    uint64_t decided_ms;
    /* The ids (u32) of the publishers that were resumed before PHASE_RUNNING. A resume also ends a
     * publisher's backoff, which needs its pipeline, so it is repeated when loading ends. */
    struct encoder resumed;
    struct restrictions restrictions;
};

/* Adds a new publisher to the scheduler, from the catalog. It is for publishers that were created
 * too late to be read from the store during PHASE_LOADING. */
void leadership_add_new(struct leadership *leadership, const struct catalog_publisher *known);

#endif
