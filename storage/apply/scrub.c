/* The cursor verifies the checksum of each record that it moves to, and row_check() decodes it. */
#include "storage/apply/scrub.h"

#include "storage/apply/machine.h"
#include "storage/apply/row_check.h"

/* Moves to the smallest key after this one. */
static void move_past(struct scrub *scrub, struct slice key)
{
    scrub->from = key_of_slice(key);
    key_u8(&scrub->from, 0);
}

/* Notes the database's last key. Errors: ERR_END if it is empty. */
static int find_last(struct cursor *cursor, struct scrub *scrub, struct error *error)
{
    static const uint8_t highest[KEY_SIZE_MAX] = {[0 ... KEY_SIZE_MAX - 1] = 0xff};
    int rc = cursor_seek_back(cursor, slice_of(highest, KEY_SIZE_MAX), error);
    /* A damaged record has a key, too. */
    if (rc != 0 && rc != ERR_CORRUPT)
        return rc;
    scrub->last = key_of_slice(cursor->key);
    return 0;
}

static int scrub_database(struct transaction *transaction, struct scrub *scrub, uint64_t until,
                          struct error *error)
{
    struct cursor cursor = {0};
    int rc = cursor_open(transaction, (enum database)scrub->database, &cursor, error);
    if (rc == 0 && scrub->from.length == 0)
        rc = find_last(&cursor, scrub, error);
    if (rc == 0)
        rc = cursor_seek(&cursor, key_slice(&scrub->from), error);
    while (rc == 0) {
        if (key_is_after(cursor.key, key_slice(&scrub->last))) {
            rc = ERR_END;
            break;
        }
        scrub->records++;
        scrub->bytes += cursor.key.length + cursor.content.length;
        move_past(scrub, cursor.key);
        rc = row_check(&cursor, &scrub->bytes, error);
        if (rc == ERR_VERSION) /* A store never holds data above its own feature level. */
            rc = ERR_CORRUPT;
        if (rc != 0 || scrub->bytes >= until)
            break;
        rc = cursor_next(&cursor, error);
    }
    if (rc == ERR_CORRUPT && cursor.key.length > 0)
        move_past(scrub, cursor.key);
    cursor_close(&cursor);
    return rc;
}

static void next_database(struct scrub *scrub)
{
    scrub->database++;
    scrub->from.length = 0;
}

int scrub_step(struct store *store, struct scrub *scrub, uint64_t bytes, struct error *error)
{
    struct transaction transaction;
    uint64_t until = scrub->bytes + bytes;
    int rc = transaction_begin(store->environment, false, &transaction, error);
    while (rc == 0 && scrub->bytes < until) {
        struct key before = scrub->from;
        if (scrub->database == DATABASE_COUNT) {
            rc = ERR_END;
            break;
        }
        rc = scrub_database(&transaction, scrub, until, error);
        /* A damaged record can be skipped. But if the scan has not advanced, a page is damaged, and
         * the rest of this database cannot be found. */
        if (rc == ERR_END ||
            (rc == ERR_CORRUPT && slice_equal(key_slice(&before), key_slice(&scrub->from))))
            next_database(scrub);
        if (rc == ERR_END)
            rc = 0;
    }
    transaction_abort(&transaction);
    return rc;
}
