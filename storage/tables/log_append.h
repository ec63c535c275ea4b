/* log_append.h - adds positions to the end of a topic's `log`.
 *
 * LMDB writes whole pages. With a row for each entry, a topic that gets one message at a time soon
 * fills a page of its own, and a batch for many topics then writes a page for each of them. So from
 * FEATURE_LEVEL_JOINED on, a few small messages join the topic's last run: a position takes 4 bytes
 * instead of 34, and topics with few messages share their pages.
 * Both functions overwrite `scratch`. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_LOG_APPEND_H
#define POSTOFFICE_STORAGE_LOG_APPEND_H

#include "storage/db/record.h"
#include "storage/db/run.h"

enum {
    LOG_JOINED_MAX = 64, /* The most positions that a run can reach by joining. */
    /* The most bytes of messages that join a run at once. It is limited because a purge removes all
     * messages of a run in one step. */
    LOG_JOINED_BYTES = 16 * 1024,
};

/* Writes the pairs as new runs, without reading the store. They must be ascending, and follow all
 * other pairs of the topic. */
int log_add_runs(struct transaction *transaction, struct encoder *scratch, uint32_t level,
                 uint32_t topic_id, const struct log_pair *pairs, uint32_t count,
                 struct error *error);

/* Adds fewer than LOG_JOINED_MAX pairs to the topic's last run, or begins a run if it is full. */
int log_join(struct transaction *transaction, struct encoder *scratch, uint32_t topic_id,
             const struct log_pair *pairs, uint32_t count, struct error *error);

#endif
