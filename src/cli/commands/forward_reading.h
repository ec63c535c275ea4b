/* forward_reading.h - when `postoffice forward` tells the node that it is still reading an answer,
 * and until when the node then waits for that answer's requests (storage/model/pull.h).
 *
 * It does without, and takes the whole allowance for size, at a node that does not know `reading`
 * and on a line where its word has come too late. No I/O. Thread: main. */
#ifndef POSTOFFICE_CLI_FORWARD_READING_H
#define POSTOFFICE_CLI_FORWARD_READING_H

#include "storage/model/pull.h"

/* Zero-initialised. */
struct forward_reading {
    uint64_t old_until_ms; /* Until then the node is taken not to know the field. */
    bool was_slow;         /* The last large answer was. */
    bool was_late;         /* A slow one has timed out, and none was quick since. */
    /* Of the last poll: */
    bool tells;
    uint64_t began_ms;
    uint64_t told_ms;
    uint64_t gap_ms; /* The longest time for which the node was told nothing. */
    /* Since when the time-outs of its requests have run, at the earliest: */
    uint64_t renewed_ms; /* under at_least_once, ... */
    uint64_t allowed_ms; /* ... and under at_most_once. */
};

/* Takes a poll that begins. Returns whether it has the field. */
bool forward_reading_begin(struct forward_reading *reading, uint64_t now_ms);
/* Returns when to tell the node, if the answer is arriving then; 0: never. */
uint64_t forward_reading_due_ms(const struct forward_reading *reading);
void forward_reading_told(struct forward_reading *reading, uint64_t now_ms);
/* Takes a complete answer. */
void forward_reading_end(struct forward_reading *reading, size_t bytes, uint64_t now_ms);
/* Notes that a request has timed out. */
void forward_reading_late(struct forward_reading *reading);
/* Notes that the node has refused the field. */
void forward_reading_refused(struct forward_reading *reading, uint64_t now_ms);

#endif
