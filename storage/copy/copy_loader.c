/* Records are appended to their databases in order, and commits are not synced one by one. `meta`
 * is written last, after a sync; until then store_open() refuses the directory. */
#include "storage/apply/meta.h"
#include "storage/apply/row_check.h"
#include "storage/apply/seal_ids.h"
#include "storage/copy/copy_reader.h"
#include "storage/db/environment.h"

#include <dirent.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { COMMIT_BYTES = 64 * 1024 * 1024 };

struct copy_loader {
    struct copy_reader reader;
    struct environment *environment; /* NULL: nothing is written. */
    struct transaction transaction;
    size_t pending; /* Bytes since the last commit. */
    struct error failure;
    struct error undecoded; /* The first record that cannot be decoded. */
    struct seal_ids keys;
    _Atomic uint64_t bytes;
    _Atomic uint64_t about;
    _Atomic uint64_t records;
};

/* Returns the reader of the state itself, which may be in a wrapper. */
static const struct copy_reader *content(const struct copy_loader *loader)
{
    return loader->reader.inner != NULL ? loader->reader.inner : &loader->reader;
}

/* ---- Writing ---- */

static int commit(struct copy_loader *loader, struct error *error)
{
    int rc = transaction_commit(&loader->transaction, error);
    loader->pending = 0;
    environment_drop_cache(loader->environment);
    return rc;
}

static int store_record(void *context, enum database database, struct slice key, struct slice value,
                        struct error *error)
{
    struct copy_loader *loader = context;
    struct slice row = slice_of(value.data, value.length - RECORD_CHECK_SIZE);
    int rc = 0;
    if (loader->undecoded.code == 0)
        (void)row_check_alone(database, key, row, &loader->undecoded);
    seal_ids_add_record(&loader->keys, database, key, row);
    if (loader->environment == NULL)
        return 0;
    if (loader->pending > 0 && loader->pending + value.length > COMMIT_BYTES)
        rc = commit(loader, error);
    if (rc == 0 && loader->transaction.txn == NULL)
        rc = transaction_begin(loader->environment, true, &loader->transaction, error);
    if (rc == 0)
        rc = record_append(&loader->transaction, database, key, value, error);
    loader->pending += key.length + value.length;
    return rc;
}

/* ---- The loader ---- */

static int must_be_empty(const char *directory, struct error *error)
{
    DIR *listing = opendir(directory);
    const struct dirent *entry;
    int rc = 0;
    if (listing == NULL)
        return errno == ENOENT ? 0 : error_system(error, errno, "open %s", directory);
    while (rc == 0 && (entry = readdir(listing)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            rc = error_set(error, ERR_EXISTS, "%s is not empty", directory);
    closedir(listing);
    return rc;
}

int copy_loader_new(const char *directory, uint64_t map_bytes, struct copy_loader **ret_loader,
                    struct error *error)
{
    struct environment_options options = {
        .map_bytes = map_bytes, .end = DATABASE_COUNT, .unsynced = true};
    struct copy_loader *loader = memory_new_zeroed(1, sizeof *loader);
    copy_reader_open(&loader->reader, store_record, loader);
    int rc = 0;
    if (directory != NULL)
        rc = must_be_empty(directory, error);
    if (rc == 0 && directory != NULL)
        rc = environment_open(directory, &options, &loader->environment, error);
    if (rc != 0) {
        copy_loader_free(loader);
        return rc;
    }
    *ret_loader = loader;
    return 0;
}

void copy_loader_free(struct copy_loader *loader)
{
    if (loader == NULL)
        return;
    transaction_abort(&loader->transaction);
    environment_close(loader->environment);
    copy_reader_close(&loader->reader);
    free(loader);
}

int copy_loader_take(struct copy_loader *loader, struct slice bytes, struct error *error)
{
    struct copy_reader *reader = &loader->reader;
    if (loader->failure.code == 0 && copy_reader_take(reader, bytes, &loader->failure) == 0) {
        atomic_fetch_add(&loader->bytes, bytes.length);
        atomic_store(&loader->records, content(loader)->records);
        atomic_store(&loader->about, reader->head.bytes);
        return 0;
    }
    return error_set(error, loader->failure.code, "%s", loader->failure.text);
}

bool copy_loader_ended(const struct copy_loader *loader)
{
    return loader->reader.ended && loader->failure.code == 0;
}

const struct copy_head *copy_loader_head(const struct copy_loader *loader)
{
    return content(loader)->head.level == 0 ? NULL : &content(loader)->head;
}

const struct copy_salvage *copy_loader_salvage(const struct copy_loader *loader)
{
    return copy_loader_ended(loader) && content(loader)->salvaged ? &content(loader)->salvage
                                                                  : NULL;
}

int copy_loader_check(const struct copy_loader *loader, struct error *error)
{
    const struct copy_salvage *salvage = copy_loader_salvage(loader);
    if (salvage != NULL && salvage->unreadable > 0)
        return error_set(error, ERR_CORRUPT,
                         "it was made of a damaged store, which could not read %llu of its records",
                         (unsigned long long)salvage->unreadable);
    return loader->undecoded.code == 0
               ? 0
               : error_set(error, ERR_CORRUPT, "%s", loader->undecoded.text);
}

const struct seal_ids *copy_loader_keys(const struct copy_loader *loader)
{
    return &loader->keys;
}

/* Syncs the records, then writes `meta`, which makes them a store. */
static int complete(struct copy_loader *loader, struct error *error)
{
    const struct copy_head *head = &content(loader)->head;
    struct applied_row applied = {
        .index = head->applied, .hash_low = head->hash.low, .hash_high = head->hash.high};
    int rc = 0;
    if (loader->transaction.txn != NULL)
        rc = commit(loader, error);
    if (rc == 0)
        rc = environment_sync(loader->environment, error);
    if (rc == 0)
        rc = transaction_begin(loader->environment, true, &loader->transaction, error);
    if (rc == 0)
        rc = meta_fill(&loader->transaction, head->level, &applied, error);
    if (rc == 0)
        rc = commit(loader, error);
    return rc == 0 ? environment_sync(loader->environment, error) : rc;
}

int copy_loader_finish(struct copy_loader *loader, struct error *error)
{
    struct error *failure = &loader->failure;
    if (failure->code == 0 && !loader->reader.ended)
        error_set(failure, ERR_CORRUPT, "it is cut off after %llu bytes",
                  (unsigned long long)atomic_load(&loader->bytes));
    if (failure->code == 0 && loader->environment != NULL && complete(loader, failure) == 0) {
        environment_close(loader->environment);
        loader->environment = NULL;
    }
    if (failure->code == 0)
        return 0;
    return error_set(error, failure->code, "%s", failure->text);
}

struct copy_progress copy_loader_progress(const struct copy_loader *loader)
{
    return (struct copy_progress){.bytes = atomic_load(&loader->bytes),
                                  .about = atomic_load(&loader->about),
                                  .records = atomic_load(&loader->records)};
}
