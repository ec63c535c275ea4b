/* failure.h - counts why a publisher's attempts have failed recently, in `fail`.
 *
 * Each class and status has one row, with counts for each hour of the log's clock. A command's
 * failures are collected first and cost one write for each class and status; successes cost
 * nothing.
 *
 *     key    publisher u32, class u8, status u32
 *     row    last ms u64 | text | {hour u32, ms of the first within it u32,
 *                                  attempts u32, dead u32} [1 ... HOURS + 1]
 *
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_FAILURE_H
#define POSTOFFICE_STORAGE_FAILURE_H

#include "base/bounds.h"
#include "storage/db/record.h"

enum {
    FAILURE_HOURS = 24, /* The hours that are kept besides the current one. */
    FAILURE_TEXT_MAX = 256,
};

struct failure_hour {
    uint32_t hour; /* The number of the hour since 1970. */
    uint32_t first_ms;
    uint32_t attempts;
    uint32_t dead;
};
struct failure_row {
    uint64_t last_ms;
    struct slice text;
    struct failure_hour hours[FAILURE_HOURS + 1]; /* The counts for each hour, oldest first. */
    uint32_t hour_count;
};
void failure_row_encode(struct encoder *out, const struct failure_row *row);
/* Decodes a row, whose text borrows from `content`. Errors: ERR_CORRUPT. */
int failure_row_decode(struct slice content, struct failure_row *ret_row);
int key_read_failure(struct slice key, enum attempt_class *ret_class, uint16_t *ret_status);

/* The failures of one command, by class and status. A zeroed struct is empty. The texts borrow from
 * the command. */
struct failure_kind {
    enum attempt_class class;
    uint16_t status;
    uint32_t attempts;
    uint32_t dead;
    struct slice text;
};
struct failures {
    struct failure_kind kinds[BOUND_FAILURE_KINDS];
    uint32_t count;
};
/* Counts a failure, unless there are BOUND_FAILURE_KINDS other kinds already. */
void failures_note(struct failures *failures, enum delivery_state state,
                   const struct attempt *attempt);
/* Adds the failures to the publisher's rows. If it has BOUND_FAILURE_KINDS rows, a new kind
 * replaces the one that was seen least recently. Overwrites `scratch`. */
int failures_put(const struct failures *failures, struct transaction *transaction,
                 struct encoder *scratch, uint32_t publisher_id, uint64_t now_ms,
                 struct error *error);
/* Removes the target's responses from the publisher's rows. Overwrites `scratch`. */
int failures_forget_answers(struct transaction *transaction, struct encoder *scratch,
                            uint32_t publisher_id, struct error *error);
/* Removes all rows of a publisher. */
int failures_remove(struct transaction *transaction, uint32_t publisher_id, struct error *error);

#endif
