/* Runs the steps that derive what is missing from the copy, and puts that in place. */
#include "storage/repair/repair_internal.h"

#include "base/logger.h"
#include "storage/apply/meta.h"
#include "storage/db/pages.h"
#include "storage/repair/repair_hints.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* ---- For the steps ---- */

const struct progress repair_lost_progress = {.start = 1};

void repair_tell(struct repair *repair, const char *sentence, const char *subject, ...)
{
    char text[2 * KEY_SIZE_MAX];
    va_list arguments;
    va_start(arguments, subject);
    vsnprintf(text, sizeof text, subject, arguments);
    va_end(arguments);
    LOG_ERROR("store", sentence, FIELD_TEXT("subject", text));
    encoder_print(repair->losses, "  %s: %s\n", text, sentence);
}

int repair_each(struct repair *repair, enum database database, repair_visit *visit)
{
    struct encoder content = {0};
    struct key key = {0};
    int rc = 0;
    while (rc == 0) {
        struct cursor cursor = {0};
        rc = cursor_open_at(repair->transaction, database, key_slice(&key), &cursor, repair->error);
        if (rc == 0) {
            key = key_of_slice(cursor.key);
            content.length = 0;
            encoder_bytes(&content, cursor.content);
        }
        cursor_close(&cursor);
        if (rc == ERR_END) {
            encoder_close(&content);
            return 0;
        }
        if (rc == 0)
            rc = visit(repair, key_slice(&key), encoder_slice(&content));
        if (rc != 0 && repair->error->code == 0)
            rc = record_error(repair->error, ERR_CORRUPT, database, key_slice(&key));
        arena_close(&repair->store->arena);
        key_u8(&key, 0);
    }
    encoder_close(&content);
    return rc;
}

bool repair_has(struct repair *repair, enum database database, struct key key)
{
    struct slice content;
    return record_get(repair->transaction, database, key_slice(&key), &content, NULL) == 0;
}

int repair_add(struct repair *repair, enum database database, struct key key, struct slice content)
{
    return repair_has(repair, database, key)
               ? 0
               : record_insert(repair->transaction, database, key_slice(&key), content,
                               repair->error);
}

/* ---- Idempotency keys ---- */

static int index_request(struct repair *repair, struct slice key, struct slice content)
{
    struct idempotency_row row;
    int rc = idempotency_row_decode(content, &row);
    return rc != 0 ? rc
                   : repair_add(repair, DATABASE_IDEMPOTENCY_TIME,
                                key_of_idempotency_time(row.until_ms, key), slice_of(NULL, 0));
}

/* The time of a lost key would end a new one early. */
static int check_request(struct repair *repair, struct slice key, struct slice content)
{
    struct slice request;
    uint64_t until_ms;
    int rc = key_read_idempotency_time(key, &until_ms, &request);
    return rc != 0 || content.length > 0 ||
                   repair_has(repair, DATABASE_IDEMPOTENCY, key_of_slice(request))
               ? rc
               : record_delete(repair->transaction, DATABASE_IDEMPOTENCY_TIME, key, repair->error);
}

/* ---- All steps ---- */

static int run_steps(struct repair *repair)
{
    struct store *store = repair->store;
    struct error *error = repair->error;
    int rc = machine_begin(store, error);
    repair->transaction = &store->transaction;
    repair->transaction->hash = repair->copied_hash;
    if (rc == 0)
        rc = meta_get_level(repair->transaction, &store->level, error);
    if (rc == 0)
        rc = meta_get_applied(store, error);
    if (rc == 0)
        rc = record_get_global(repair->transaction, &store->global, error);
    store->settlements.latest_ms = store->global.clock_ms;
    if (rc == 0)
        rc = repair_owners(repair);
    if (rc == 0)
        rc = machine_load(store, error);
    if (rc == 0)
        rc = repair_messages(repair);
    if (rc == 0)
        rc = repair_blocks(repair);
    if (rc == 0 && repair->deleted[DATABASE_MESSAGE] + repair->deleted[DATABASE_CHUNK] > 0)
        rc = repair_tell_messages(repair);
    if (rc == 0)
        rc = repair_deliveries(repair);
    if (rc == 0)
        rc = repair_replays(repair);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_IDEMPOTENCY, index_request);
    if (rc == 0)
        rc = repair_each(repair, DATABASE_IDEMPOTENCY_TIME, check_request);
    if (rc == 0) /* repair_hints() or the next start makes it again. */
        rc = record_clear(repair->transaction, DATABASE_IDEMPOTENCY_HASH, error);
    if (rc == 0)
        rc = machine_flush(store, error);
    if (rc == 0)
        rc = store_commit(store, error);
    return rc == 0 ? environment_sync(store->environment, error) : rc;
}

#define COPY "repair" /* The copy's directory, inside the store's. */

static void remove_copy(int directory)
{
    (void)unlinkat(directory, COPY "/data.mdb", 0);
    (void)unlinkat(directory, COPY "/lock.mdb", 0);
    (void)unlinkat(directory, COPY, AT_REMOVEDIR);
}

/* A copy that does not fit would fill the disk for all who share it. */
static int check_space(const char *path, struct error *error)
{
    struct statvfs disk;
    uint64_t needed;
    int rc = pages_used_bytes(path, &needed, error);
    if (rc != 0 || statvfs(path, &disk) != 0)
        return rc;
    uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
    return needed <= available
               ? 0
               : error_set(error, ERR_NO_SPACE, "the disk lacks about %" PRIu64 " MiB for the copy",
                           ((needed - available) >> 20) + 1);
}

static int replace_store(struct repair *repair, const char *path,
                         const struct store_options *options)
{
    char copy[PATH_MAX + 16];
    snprintf(copy, sizeof copy, "%s/" COPY, path);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return error_system(repair->error, errno, "open the directory");
    remove_copy(directory);
    int rc = check_space(path, repair->error);
    if (rc == 0)
        rc = repair_copy(repair, path, copy, options->map_bytes);
    if (rc == 0)
        rc = machine_open(copy, options, &repair->store, repair->error);
    if (rc == 0)
        rc = run_steps(repair);
    if (rc == 0)
        rc = repair_hints(repair->store->environment, repair->copied_hash.low, BOUND_REBUILT_HINTS,
                          repair->error);
    store_close(repair->store);
    if (rc == 0 && (renameat(directory, COPY "/data.mdb", directory, "data.mdb") != 0 ||
                    fsync(directory) != 0))
        rc = error_system(repair->error, errno, "replace data.mdb");
    remove_copy(directory);
    close(directory);
    return rc;
}

/* Leaves the error of the copy as it is, because more space is the way out if this fails. */
static bool correct_in_place(struct repair *repair, const char *path,
                             const struct store_options *options)
{
    struct error *copy_error = repair->error;
    struct error ignored = {0};
    *repair = (struct repair){.error = &ignored, .losses = repair->losses};
    int rc = pages_check(path, NULL, PAGES_ALL, &ignored);
    repair->page_faults = rc == ERR_CORRUPT;
    bool done = rc == 0 && machine_open(path, options, &repair->store, &ignored) == 0 &&
                repair_correct(repair, path) == 0 && run_steps(repair) == 0;
    store_close(repair->store);
    repair->error = copy_error;
    return done;
}

int store_repair(const char *directory, const struct store_options *options,
                 struct repair_report *ret_report, struct encoder *losses, struct error *error)
{
    struct error failure = {0};
    struct repair repair = {.error = &failure, .losses = losses};
    int rc = replace_store(&repair, directory, options);
    if (rc == ERR_NO_SPACE && correct_in_place(&repair, directory, options))
        rc = 0;
    *ret_report =
        (struct repair_report){.corrected = repair.corrected, .page_faults = repair.page_faults};
    if (rc != 0)
        return error_set(error, rc, "repair the store in %s: %s", directory, failure.text);
    for (int i = 0; i < DATABASE_COUNT; i++) {
        ret_report->deleted += repair.deleted[i];
        if (repair.deleted[i] > 0)
            repair_tell(&repair, "damaged records were deleted", "%" PRIu64 " of database %s",
                        repair.deleted[i], database_name((enum database)i));
    }
    return 0;
}
