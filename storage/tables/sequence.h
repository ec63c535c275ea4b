/* sequence.h - finds a *sequence*: ordered messages that wait for a retry together, because they
 * were sent in one request. Their rows have the same key, which is 0 under ORDERING_STRICT.
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_SEQUENCE_H
#define POSTOFFICE_STORAGE_SEQUENCE_H

#include "base/bounds.h"
#include "storage/db/record.h"
#include "storage/tables/progress.h"

struct sequence {
    /* The caller sets these four members. */
    struct transaction *transaction;
    const struct progress *progress;
    uint32_t topic_id;
    uint32_t publisher_id;
    /* sequence_find() sets the rest. */
    /* The message may be sent: no message of its key is open, and no earlier one waits. `followers`
     * then has the later messages of its sequence. */
    bool may_go;
    uint32_t count;
    uint64_t followers[BOUND_OPEN_POSITIONS];
};

/* Finds out whether an ordered message that waits for a retry may be sent, and which messages
 * follow it. `key` is the key in its row. */
int sequence_find(struct sequence *sequence, uint64_t position, uint64_t key, struct error *error);

#endif
