/* leadership_transfer.h - hands leadership to another node without deliveries in doubt; without
 * I/O.
 *
 *   IDLE --begin--> DRAINING --nothing is open, or the time is over--> ASKING
 *    ^                                                                   |
 *    +------ end: another node leads, or deliveries continue here -------+
 *
 * While DRAINING, nothing is granted; deliveries in flight end and their outcomes reach the log.
 * Only then is the successor asked to lead, so that it finds nothing open, and nothing is sent
 * twice.
 *
 * Slow requests must not stop all publishers for that long. So after half a second, the publishers
 * with quick targets are *spared*, and go on. They drain again once the slow requests have ended, or
 * shortly before the time is over.
 *
 * Times come from a monotonic clock.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_LEADERSHIP_TRANSFER_H
#define POSTOFFICE_DELIVERY_LEADERSHIP_TRANSFER_H

#include "leadership.h"

/* Zero-initialised: IDLE. */
struct leadership_transfer {
    enum { TRANSFER_IDLE, TRANSFER_DRAINING, TRANSFER_ASKING } state;
    bool stay;          /* Continue delivering if nobody takes over. */
    bool drained;       /* Nothing was left in doubt. */
    uint32_t successor; /* Node id; 0: any. */
    uint64_t until_ms;  /* End of DRAINING at the latest. */
    uint32_t open;      /* The messages that were left in doubt. */
    enum { SPARING_LATER, SPARING_NOW, SPARING_OVER } sparing;
    uint64_t spare_ms; /* When SPARING_LATER ends; 0: it was not polled yet. */
};

/* Begins to drain. Returns ERR_BUSY if a transfer is running, unless this node shuts down (`stay`
 * is false): that replaces the earlier transfer. */
int leadership_transfer_begin(struct leadership_transfer *transfer, struct leadership *leadership,
                              uint32_t successor, bool stay, uint64_t until_ms);
/* Returns true once, when the caller must ask the successor to lead. Then it must call
 * leadership_transfer_end(). Poll it while DRAINING. */
bool leadership_transfer_is_due(struct leadership_transfer *transfer, struct leadership *leadership,
                                uint64_t now_ms);
/* Another node leads, or none could be asked, or none has taken over. */
void leadership_transfer_end(struct leadership_transfer *transfer, struct leadership *leadership,
                             uint64_t wall_ms);

#endif
