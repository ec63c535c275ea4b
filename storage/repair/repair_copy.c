/* Copies the records that are sound, or can be corrected, into a new store. Where that does not fit,
 * corrects them in place. */
#include "storage/repair/repair_internal.h"

#include "storage/db/pages.h"
#include "storage/db/state_hash.h"

enum {
    /* Trying each bit takes time by the square of the size: a second for this one. */
    CORRECTED_BYTES_MAX = 32 * 1024,
    COMMIT_BYTES = 16 * 1024 * 1024, /* A transaction keeps its pages in memory. */
};

struct corrected {
    struct corrected *next;
    enum database database;
    struct key key;
    struct slice content;
};

struct salvage {
    struct repair *repair;
    struct environment *environment;
    enum database database;
    struct key last;  /* The highest one in that database. */
    uint64_t missing; /* Its records that have not been seen yet. */
    uint64_t uncommitted_bytes;
    struct corrected *corrected;
    struct arena arena;
    struct encoder scratch;
};

/* The checksum follows the content. */
static bool is_sound(enum database database, struct slice key, struct slice value)
{
    struct slice content = slice_of(value.data, value.length - RECORD_CHECK_SIZE);
    return state_hash_term((uint8_t)database, key, content).low ==
           get_u64(value.data + content.length);
}

/* Looks for the one bit that keeps a record from matching its checksum. */
static bool correct(struct salvage *salvage, struct slice key, struct slice value)
{
    struct encoder *bytes = &salvage->scratch;
    bytes->length = 0;
    encoder_bytes(bytes, key);
    encoder_bytes(bytes, value);
    key.data = bytes->data;
    value.data = bytes->data + key.length;
    struct slice content = slice_of(bytes->data + key.length, value.length - RECORD_CHECK_SIZE);
    for (size_t bit = 0; bit < bytes->length * 8; bit++) {
        bytes->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (is_sound(salvage->database, key, value)) {
            struct corrected *one = arena_take(&salvage->arena, sizeof *one + content.length);
            *one = (struct corrected){salvage->corrected, salvage->database, key_of_slice(key),
                                      slice_of(one + 1, content.length)};
            memcpy(one + 1, content.data, content.length);
            salvage->corrected = one;
            return true;
        }
        bytes->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return false;
}

/* A write that a damaged key has misled leaves a record twice. The one that a search finds is most
 * likely the newer. That is not enough for a progress: an old one would repeat messages unmarked. */
static int put_out_of_order(struct salvage *salvage, struct slice key, struct slice content,
                            bool found)
{
    struct repair *repair = salvage->repair;
    bool twice = repair_has(repair, salvage->database, key_of_slice(key));
    if (twice && salvage->database == DATABASE_PROGRESS) {
        repair->deleted[DATABASE_PROGRESS]++;
        salvage->scratch.length = 0;
        progress_encode(&salvage->scratch, &repair_lost_progress);
        content = encoder_slice(&salvage->scratch);
    } else if (twice && !found) {
        return 0;
    }
    return record_put(repair->transaction, salvage->database, key, content, repair->error);
}

static int append(struct salvage *salvage, struct slice key, struct slice content)
{
    struct transaction *transaction = salvage->repair->transaction;
    struct error *error = salvage->repair->error;
    uint8_t *place;
    int rc =
        record_reserve(transaction, salvage->database, key, content.length, true, &place, error);
    if (rc != 0)
        return rc;
    memcpy(place, content.data, content.length);
    record_seal(transaction, salvage->database, key, place, content.length);
    salvage->last = key_of_slice(key);
    salvage->uncommitted_bytes += key.length + content.length;
    if (salvage->uncommitted_bytes < COMMIT_BYTES)
        return 0;
    salvage->uncommitted_bytes = 0;
    struct state_hash hash = transaction->hash;
    rc = transaction_commit(transaction, error);
    if (rc == 0)
        rc = transaction_begin(salvage->environment, true, transaction, error);
    transaction->hash = hash;
    return rc;
}

static int on_record(void *context, struct slice key, struct slice value, bool found)
{
    struct salvage *salvage = context;
    if (key.length == 0 || key.length >= KEY_SIZE_MAX || value.length < RECORD_CHECK_SIZE)
        return 0;
    struct slice content = slice_of(value.data, value.length - RECORD_CHECK_SIZE);
    salvage->missing -= salvage->missing > 0;
    if (is_sound(salvage->database, key, value))
        return key_is_after(key, key_slice(&salvage->last))
                   ? append(salvage, key, content)
                   : put_out_of_order(salvage, key, content, found);
    if (content.length <= CORRECTED_BYTES_MAX && correct(salvage, key, value))
        salvage->repair->corrected++;
    else
        salvage->repair->deleted[salvage->database]++;
    return 0;
}

static int end_database(struct salvage *salvage)
{
    struct repair *repair = salvage->repair;
    repair->deleted[salvage->database] += salvage->missing;
    if (damage_is_repairable(salvage->database) || repair->deleted[salvage->database] == 0)
        return 0;
    return error_set(repair->error, ERR_CORRUPT,
                     "database %s: the checksum does not match, and no other record tells what it "
                     "held",
                     database_name(salvage->database));
}

static int on_database(void *context, const char *name, uint64_t records, bool *ret_is_derived)
{
    struct salvage *salvage = context;
    for (int i = 0; i < DATABASE_COUNT; i++) {
        if (strcmp(name, database_name((enum database)i)) != 0)
            continue;
        int rc = end_database(salvage);
        salvage->database = (enum database)i;
        salvage->last.length = 0;
        salvage->missing = records;
        *ret_is_derived = damage_is_derived(salvage->database);
        return rc;
    }
    return error_set(salvage->repair->error, ERR_CORRUPT,
                     "the list of databases is damaged, or of a newer version");
}

int repair_copy(struct repair *repair, const char *from, const char *to, uint64_t map_bytes)
{
    const struct environment_options options = {.map_bytes = map_bytes, .end = DATABASE_COUNT};
    struct transaction transaction = {0};
    struct salvage salvage = {.repair = repair};
    const struct pages_visitor visitor = {on_database, on_record, &salvage};
    repair->transaction = &transaction;
    int rc = environment_open(to, &options, &salvage.environment, repair->error);
    if (rc == 0)
        rc = transaction_begin(salvage.environment, true, &transaction, repair->error);
    if (rc == 0)
        rc = pages_salvage(from, &visitor, &repair->page_faults, repair->error);
    if (rc == 0)
        rc = end_database(&salvage);
    /* These come last: a record that was written since, because this one was not found, is newer. */
    for (struct corrected *one = salvage.corrected; rc == 0 && one != NULL; one = one->next)
        rc = repair_add(repair, one->database, one->key, one->content);
    repair->copied_hash = transaction.hash;
    if (rc == 0)
        rc = transaction_commit(&transaction, repair->error);
    if (rc == 0)
        rc = environment_sync(salvage.environment, repair->error);
    transaction_abort(&transaction);
    repair->transaction = NULL;
    environment_close(salvage.environment);
    arena_close(&salvage.arena);
    encoder_close(&salvage.scratch);
    return rc;
}

/* ---- In place ---- */

/* Fails at any damage but one wrong bit in a value, which has misled no search. */
static int on_record_in_place(void *context, struct slice key, struct slice value, bool found)
{
    struct salvage *salvage = context;
    if (!found || key.length == 0 || key.length >= KEY_SIZE_MAX || value.length < RECORD_CHECK_SIZE)
        return ERR_CORRUPT;
    struct slice content = slice_of(value.data, value.length - RECORD_CHECK_SIZE);
    salvage->missing -= salvage->missing > 0;
    if (!is_sound(salvage->database, key, value)) {
        if (content.length > CORRECTED_BYTES_MAX || !correct(salvage, key, value) ||
            !slice_equal(key, key_slice(&salvage->corrected->key)))
            return ERR_CORRUPT;
        content = salvage->corrected->content;
        salvage->repair->corrected++;
    }
    if (database_replicated(salvage->database))
        state_hash_add(&salvage->repair->copied_hash,
                       state_hash_term((uint8_t)salvage->database, key, content));
    return 0;
}

int repair_correct(struct repair *repair, const char *directory)
{
    struct salvage salvage = {.repair = repair};
    const struct pages_visitor visitor = {on_database, on_record_in_place, &salvage};
    int rc = pages_salvage(directory, &visitor, &repair->page_faults, repair->error);
    if (rc == 0)
        rc = repair->page_faults > 0 ? ERR_CORRUPT : end_database(&salvage);
    if (rc == 0)
        rc = machine_begin(repair->store, repair->error);
    for (struct corrected *one = salvage.corrected; rc == 0 && one != NULL; one = one->next)
        rc = record_put(&repair->store->transaction, one->database, key_slice(&one->key),
                        one->content, repair->error);
    arena_close(&salvage.arena);
    encoder_close(&salvage.scratch);
    return rc;
}
