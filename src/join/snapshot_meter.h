/* snapshot_meter.h - a snapshot's progress. The copying thread writes it, the loop reads it. */
#ifndef POSTOFFICE_REBUILD_SNAPSHOT_METER_H
#define POSTOFFICE_REBUILD_SNAPSHOT_METER_H

#include "base/clock.h"
#include "src/replication/peers.h"

struct snapshot_meter {
    _Atomic uint64_t began_ms; /* When the copy began; 0: it has not begun. */
    _Atomic uint64_t bytes;
    _Atomic uint64_t about; /* Estimated total; 0: not known yet. */
};

static inline struct state_progress snapshot_meter_read(const struct snapshot_meter *meter,
                                                        uint32_t node_id)
{
    uint64_t began_ms = meter->began_ms;
    uint64_t ms = clock_ms() - began_ms;
    uint64_t bytes = meter->bytes;
    return (struct state_progress){.node_id = node_id,
                                   .bytes = bytes,
                                   .about = meter->about,
                                   .bytes_per_second = ms == 0 ? 0 : bytes * 1000 / ms};
}

#endif
