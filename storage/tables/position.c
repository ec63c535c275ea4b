#include "storage/tables/position.h"

#include "storage/model/command.h"
#include "storage/tables/body.h"

int position_of_released(struct transaction *transaction, uint64_t id, uint64_t *ret_position,
                         struct error *error)
{
    struct key key = key_of_u64(id);
    struct slice content;
    *ret_position = 0;
    int rc = record_get(transaction, DATABASE_RELEASED, key_slice(&key), &content, error);
    if (rc == 0 && number_row_decode(content, ret_position) != 0)
        rc = record_error(error, ERR_CORRUPT, DATABASE_RELEASED, key_slice(&key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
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
