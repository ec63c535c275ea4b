#include "storage/repair/repair_hints.h"

#include "storage/tables/idempotency_index.h"

#include <sys/param.h>

enum { STEPS = 16 }; /* A commit writes one in so many of the hints that may wait. */

/* Reads so many keys from *from on, and moves that behind them. Errors: ERR_END. */
static int add_hints(struct idempotency_index *index, struct transaction *transaction,
                     struct key *from, size_t count, struct error *error)
{
    struct cursor cursor = {0};
    int rc =
        cursor_open_at(transaction, DATABASE_IDEMPOTENCY_TIME, key_slice(from), &cursor, error);
    for (; rc == 0 && count > 0; count--, rc = cursor_next(&cursor, error)) {
        struct slice key;
        uint64_t until_ms;
        if (cursor.content.length > 0 &&
            key_read_idempotency_time(cursor.key, &until_ms, &key) == 0)
            idempotency_index_add(index, key, until_ms);
    }
    if (rc == 0)
        *from = key_of_slice(cursor.key);
    cursor_close(&cursor);
    return rc;
}

int repair_hints(struct environment *environment, uint64_t seed, size_t waiting_max,
                 struct error *error)
{
    const size_t step = waiting_max / STEPS;
    struct idempotency_index index = {.seed = seed};
    struct encoder scratch = {0};
    struct key from = {0};
    bool has_all = false;
    int rc = 0;
    while (rc == 0 && (!has_all || index.waiting > 0)) {
        struct transaction transaction;
        rc = transaction_begin(environment, true, &transaction, error);
        if (rc == 0 && !has_all)
            rc = add_hints(&index, &transaction, &from, step, error);
        has_all |= rc == ERR_END;
        size_t left = has_all ? index.waiting - MIN(index.waiting, step) : waiting_max;
        if (rc == 0 || rc == ERR_END)
            rc = idempotency_index_flush(&index, &transaction, left, &scratch, error);
        if (rc == 0)
            rc = transaction_commit(&transaction, error);
        transaction_abort(&transaction);
        idempotency_index_committed(&index);
    }
    idempotency_index_close(&index);
    encoder_close(&scratch);
    return rc == 0 ? environment_sync(environment, error) : rc;
}
