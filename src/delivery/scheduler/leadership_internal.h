/* leadership_internal.h - the state shared by leadership.c (the takeover, and the ports to the rest
 * of the node) and leadership_apply.c (applied commands). */
#ifndef POSTOFFICE_DELIVERY_LEADERSHIP_INTERNAL_H
#define POSTOFFICE_DELIVERY_LEADERSHIP_INTERNAL_H

#include "leadership.h"

enum phase {
    PHASE_IDLE,     /* Not the leader. */
    PHASE_TAKEOVER, /* The takeover was proposed. */
    PHASE_LOADING,  /* The pipelines are being read. */
    PHASE_RUNNING,
};

struct leadership {
    struct delivery_port port;
    struct leadership_options options;
    const struct catalog *catalog;
    enum phase phase;
    uint32_t epoch;
    struct scheduler *scheduler;        /* The scheduler, which exists from PHASE_LOADING on. */
    struct scheduler_statistics before; /* The summed statistics of earlier schedulers. */
    /* Time of the last retry, discard or replay during PHASE_LOADING; 0: none. */
    uint64_t decided_ms;
    struct restrictions restrictions;
};

/* Adds a publisher that was created too late to be in the pages read during PHASE_LOADING. */
void leadership_add_new(struct leadership *leadership, const struct catalog_publisher *known);

#endif
