/* Moving the cursor verifies each record, so that a damaged one ends the copy here and never
 * reaches another node. */
#include "storage/copy_format.h"
#include "storage/view.h"

static int estimate(struct view *view, uint64_t *ret_bytes, struct error *error)
{
    *ret_bytes = 0;
    for (int i = 0; i < DATABASE_COUNT; i++) {
        uint64_t bytes;
        int rc = record_space(&view->transaction, (enum database)i, &bytes, error);
        if (rc != 0)
            return rc;
        *ret_bytes += bytes;
    }
    return 0;
}

static int send_database(struct copy_writer *writer, struct view *view, enum database database,
                         struct error *error)
{
    struct cursor cursor = {0};
    int rc = cursor_open_at(&view->transaction, database, slice_of(NULL, 0), &cursor, error);
    while (rc == 0) {
        rc = copy_writer_add(writer, database, cursor.key, cursor_value(&cursor), error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

int copy_send(struct view *view, uint64_t created_ms, struct slice origin, copy_write write,
              void *context, struct error *error)
{
    struct copy_writer writer = {0};
    struct cluster_identity identity;
    struct copy_head head = {
        .version = slice_text(POSTOFFICE_VERSION),
        .applied = view_applied_index(view),
        .hash = view_state_hash(view),
        .created_ms = created_ms,
        .origin = origin,
    };
    int rc = query_identity(view, &identity, error);
    if (rc == 0)
        rc = estimate(view, &head.bytes, error);
    if (rc != 0)
        return rc;
    head.level = identity.level;
    rc = copy_writer_begin(&writer, write, context, &head, error);
    /* The receiver writes `meta` itself. */
    for (int i = DATABASE_META + 1; rc == 0 && i < DATABASE_COUNT; i++)
        rc = send_database(&writer, view, (enum database)i, error);
    if (rc == 0)
        rc = copy_writer_end(&writer, error);
    copy_writer_close(&writer);
    return rc;
}
