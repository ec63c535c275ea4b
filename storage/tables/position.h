/* position.h - finds the position of a message by its id.
 *
 * The position of a message is its id, unless it was scheduled for later. A scheduled message has
 * no position until it is released; from then on `spos` has it.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_POSITION_H
#define POSTOFFICE_STORAGE_POSITION_H

#include "storage/db/record.h"
#include "storage/model/filter.h"

/* *ret_position is 0 if the message is still scheduled. */
int position_of(struct transaction *transaction, const struct message *message,
                uint64_t *ret_position, struct error *error);
/* *ret_position is 0 unless the message was scheduled and has been released. */
int position_of_released(struct transaction *transaction, uint64_t id, uint64_t *ret_position,
                         struct error *error);

/* A row of `spos`. */
struct released_row {
    uint64_t position;
    /* The due time of a message that was cancelled before it; else 0. A repair cannot derive it. */
    uint64_t former_due_ms;
};
void released_row_encode(struct encoder *out, struct released_row row);
int released_row_decode(struct slice content, struct released_row *ret_row);
/* *ret_row is all 0 unless the message was scheduled and has been released. */
int released_row_get(struct transaction *transaction, uint64_t id, struct released_row *ret_row,
                     struct error *error);

struct message_place {
    uint32_t topic_id;
    uint64_t position; /* 0: it is still scheduled. */
    uint64_t key;      /* key_hash() */
    uint64_t schedule_ms;
    bool cancelled;
};
/* Reads the message. Errors: ERR_NOT_FOUND. */
int message_place(struct transaction *transaction, uint64_t id, struct message_place *ret_place,
                  struct error *error);
/* Finds the hash of the key of a message that must exist. One that is lost to damage has none. */
int message_key(struct transaction *transaction, uint64_t id, uint64_t *ret_key,
                struct error *error);
/* The same with the size of its record. */
int message_key_and_size(struct transaction *transaction, uint64_t id, uint64_t *ret_key,
                         uint64_t *ret_bytes, struct error *error);

/* Returns whether the filter excludes the message. False for NULL, and if it cannot be read. */
bool message_is_excluded(struct transaction *transaction, uint64_t id, const struct filter *filter);

#endif
