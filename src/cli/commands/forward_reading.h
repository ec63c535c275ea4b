/* forward_reading.h - decides when `postoffice forward` tells the node that it is still
 * reading an answer, and computes how long the node then waits for the results
 * (storage/model/pull.h).
 *
 * The poll's field `reading` is left out if such a notice has arrived too late over this network.
 * The node then allows the whole time that the answer's size permits. No I/O. Thread: main. */
#ifndef POSTOFFICE_CLI_FORWARD_READING_H
#define POSTOFFICE_CLI_FORWARD_READING_H

#include "storage/model/pull.h"

/* The state starts zero-initialised. */
struct forward_reading {
    bool was_slow; /* The last large answer took longer than PULL_READING_MS. */
    /* A request of a slow answer has timed out, and no large answer was quick since. */
    bool was_late;
    /* The remaining members describe the last poll. */
    bool tells;
    uint64_t began_ms;
    uint64_t told_ms;
    uint64_t gap_ms; /* The longest time for which the node was told nothing. */
    /* The earliest time at which the timeouts of the poll's requests have begun to run. */
    uint64_t renewed_ms; /* That time under at_least_once. */
    uint64_t allowed_ms; /* That time under at_most_once. */
};

/* Notes that a poll begins. Returns whether it should have the field `reading`. */
bool forward_reading_begin(struct forward_reading *reading, uint64_t now_ms);
/* Returns when to tell the node that the answer is still being read; 0: never. */
uint64_t forward_reading_due_ms(const struct forward_reading *reading);
void forward_reading_told(struct forward_reading *reading, uint64_t now_ms);
/* Notes that an answer of `bytes` has arrived completely. */
void forward_reading_end(struct forward_reading *reading, size_t bytes, uint64_t now_ms);
/* Notes that a request has timed out. */
void forward_reading_late(struct forward_reading *reading);

#endif
