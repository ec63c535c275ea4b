/* leadership_internal.h - shared by leadership.c (takeover, and the ports above and below) and
 * leadership_apply.c (commands). */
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
    struct scheduler *scheduler;        /* From PHASE_LOADING on. */
    struct scheduler_statistics before; /* Of earlier schedulers. */
    /* Time of the last retry, discard or replay during PHASE_LOADING; 0: none. */
    uint64_t decided_ms;
    struct restrictions restrictions;
};

/* Adds a publisher that was created after its page was read. */
void leadership_add_new(struct leadership *leadership, const struct catalog_publisher *known);

#endif
