#include "storage/tables/cancellation.h"

int cancellation_holds(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                       bool *ret_holds, struct error *error)
{
    struct key key = key_of_state(publisher_id, DELIVERY_PENDING, position);
    struct slice content;
    int rc = record_get(transaction, DATABASE_DELIVERY_STATE, key_slice(&key), &content, error);
    *ret_holds = rc != 0;
    return rc == ERR_NOT_FOUND || record_is_lost(transaction, rc) ? 0 : rc;
}

int cancellation_lift(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                      struct error *error)
{
    struct key key = key_of_state(publisher_id, DELIVERY_PENDING, position);
    return record_put(transaction, DATABASE_DELIVERY_STATE, key_slice(&key), slice_of(NULL, 0),
                      error);
}

int cancellation_forget(struct transaction *transaction, uint32_t publisher_id, uint64_t position,
                        struct error *error)
{
    struct key key = key_of_state(publisher_id, DELIVERY_PENDING, position);
    return record_delete(transaction, DATABASE_DELIVERY_STATE, key_slice(&key), error);
}
