/* Moving the cursor verifies each checksum. */
#include "storage/query/verify.h"

#include "storage/apply/row_check.h"
#include "storage/db/state_hash.h"
#include "storage/query/view.h"

static int verify_database(struct view *view, enum database database, struct verify_report *report,
                           struct error *error)
{
    struct cursor cursor = {0};
    int rc = cursor_open_at(&view->transaction, database, slice_of(NULL, 0), &cursor, error);
    while (rc == 0) {
        report->records++;
        report->bytes += cursor.key.length + cursor.content.length;
        if (database_replicated(database))
            state_hash_add(&report->hash, cursor.term);
        seal_ids_add_record(&report->keys, database, cursor.key, cursor.content);
        rc = row_check(&cursor, &(uint64_t){0}, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

int verify_hash_error(struct error *error)
{
    return error_set(
        error, ERR_CORRUPT,
        "the state hash does not match the records: some were damaged, lost or are old");
}

int verify_all(struct view *view, struct verify_report *ret_report, struct error *error)
{
    struct verify_report report = {0};
    for (int i = 0; i < DATABASE_COUNT; i++) {
        int rc = verify_database(view, (enum database)i, &report, error);
        if (rc != 0)
            return rc;
    }
    *ret_report = report;
    if (!state_hash_equal(report.hash, view_state_hash(view)))
        return verify_hash_error(error);
    return 0;
}
