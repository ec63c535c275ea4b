#include "storage/tables/position.h"

#include "storage/model/command.h"
#include "storage/tables/body.h"

void released_row_encode(struct encoder *out, struct released_row row)
{
    encoder_u64(out, row.position);
    if (row.former_due_ms != 0)
        encoder_u64(out, row.former_due_ms);
}

int released_row_decode(struct slice content, struct released_row *ret_row)
{
    const size_t size = sizeof(uint64_t);
    bool has_due = content.length == 2 * size;
    ret_row->former_due_ms = has_due ? get_u64(content.data + size) : 0;
    return number_row_decode(has_due ? slice_of(content.data, size) : content, &ret_row->position);
}

int released_row_get(struct transaction *transaction, uint64_t id, struct released_row *ret_row,
                     struct error *error)
{
    struct key key = key_of_u64(id);
    struct slice content;
    *ret_row = (struct released_row){};
    int rc = record_get(transaction, DATABASE_RELEASED, key_slice(&key), &content, error);
    if (rc == 0 && released_row_decode(content, ret_row) != 0)
        rc = record_error(error, ERR_CORRUPT, DATABASE_RELEASED, key_slice(&key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int position_of_released(struct transaction *transaction, uint64_t id, uint64_t *ret_position,
                         struct error *error)
{
    struct released_row row;
    int rc = released_row_get(transaction, id, &row, error);
    *ret_position = row.position;
    return rc;
}

int position_of(struct transaction *transaction, const struct message *message,
                uint64_t *ret_position, struct error *error)
{
    *ret_position = message->id;
    if (!message_is_later(message))
        return 0;
    return position_of_released(transaction, message->id, ret_position, error);
}

int message_place(struct transaction *transaction, uint64_t id, struct message_place *ret_place,
                  struct error *error)
{
    struct body_reader reader = {0};
    struct message message;
    int rc = body_reader_open(transaction, &reader, error);
    if (rc == 0)
        rc = body_get_head(&reader, id, &message, error);
    if (rc == 0) {
        ret_place->topic_id = message.topic_id;
        ret_place->key = key_hash(message.key);
        ret_place->schedule_ms = message.schedule_ms;
        ret_place->cancelled = message.cancelled;
        rc = position_of(transaction, &message, &ret_place->position, error);
    }
    body_reader_close(&reader);
    return record_is_lost(transaction, rc) ? ERR_NOT_FOUND : rc;
}

int message_key(struct transaction *transaction, uint64_t id, uint64_t *ret_key,
                struct error *error)
{
    return message_key_and_size(transaction, id, ret_key, &(uint64_t){0}, error);
}

int message_key_and_size(struct transaction *transaction, uint64_t id, uint64_t *ret_key,
                         uint64_t *ret_bytes, struct error *error)
{
    struct body_reader reader = {0};
    struct message message;
    int rc = body_reader_open(transaction, &reader, error);
    if (rc == 0)
        rc = body_expected(body_get_head(&reader, id, &message, error), id, error);
    *ret_key = rc == 0 ? key_hash(message.key) : 0;
    *ret_bytes = rc == 0 ? message_encoded_size(&message) : 0;
    body_reader_close(&reader);
    return record_is_lost(transaction, rc) ? 0 : rc;
}

bool message_is_excluded(struct transaction *transaction, uint64_t id, const struct filter *filter)
{
    struct body_reader reader = {0};
    bool excluded = filter != NULL && body_reader_open(transaction, &reader, NULL) == 0 &&
                    body_is_excluded(&reader, id, filter);
    body_reader_close(&reader);
    return excluded;
}
