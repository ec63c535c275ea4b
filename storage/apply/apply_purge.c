/* Removes the rows of deleted publishers and topics in bounded steps, so that no entry delays the
 * others. */
#include "storage/apply/apply.h"
#include "storage/tables/log_walk.h"

#include <stdlib.h>

/* This limit overrides that of the command. */
enum { PURGE_ROWS_MAX = 10000 };

static const enum database purged[] = {
    DATABASE_OUT,       DATABASE_DELIVERY, DATABASE_DELIVERY_STATE,
    DATABASE_RETRY_DUE, DATABASE_BLOCKED,  DATABASE_BLOCKED_FIRST};

/* The small rows of a topic, which go after its messages. */
static const enum database by_topic[] = {DATABASE_KEY_INDEX, DATABASE_SCHEDULED_ID, DATABASE_LINK,
                                         DATABASE_FORMER, DATABASE_TOMBSTONE};

/* Returns an upper bound of the settled deliveries in the row. */
static uint32_t settled_in(enum database database, const struct cursor *cursor)
{
    if (database == DATABASE_OUT)
        return outcome_run_count(cursor->content);
    return database == DATABASE_DELIVERY_STATE ? 1 : 0;
}

/* Deletes up to `rows` rows with this prefix. If it deletes fewer, none are left. */
static int purge_database(struct store *store, enum database database, struct key prefix,
                          uint32_t rows, uint32_t *ret_gone, struct error *error)
{
    struct cursor cursor = {0};
    uint32_t gone = 0;
    int rc = cursor_open_lenient(&store->transaction, database, key_slice(&prefix), &cursor, error);
    while (rc == 0 && gone < rows && cursor_within(&cursor, key_slice(&prefix))) {
        settlements_undo(&store->settlements, settled_in(database, &cursor));
        rc = cursor_delete(&cursor, error);
        if (rc == 0) {
            gone++;
            rc = cursor_next(&cursor, error);
        }
    }
    cursor_close(&cursor);
    *ret_gone = gone;
    return rc == ERR_END ? 0 : rc;
}

static int purge_step(struct store *store, struct key prefix, uint32_t rows, uint32_t *ret_gone,
                      struct error *error)
{
    uint32_t left = rows;
    for (size_t i = 0; i < sizeof purged / sizeof purged[0]; i++) {
        uint32_t gone;
        int rc = purge_database(store, purged[i], prefix, left, &gone, error);
        if (rc != 0)
            return rc;
        left -= gone;
    }
    *ret_gone = rows - left;
    return 0;
}

struct purge {
    uint32_t id; /* The id of the publisher or topic. */
    uint32_t rows;
};

/* Decodes the command. The result is ERR_NOT_FOUND if nothing is left to purge. */
static int purge_find(struct store *store, const struct command *command, enum database database,
                      struct purge *ret, struct command_result *result, struct error *error)
{
    struct purge purge;
    struct slice content;
    int rc = command_purge_decode(command->body, &purge.id, &purge.rows);
    if (rc != 0)
        return command_error(error, rc, "purge");
    struct key key = key_of_u32(purge.id);
    rc = record_get(&store->transaction, database, key_slice(&key), &content, error);
    if (rc == ERR_NOT_FOUND) {
        result->code = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0 && rc != ERR_CORRUPT) /* The row has no content. */
        return rc;
    if (purge.rows > PURGE_ROWS_MAX)
        purge.rows = PURGE_ROWS_MAX;
    result->id = purge.id;
    *ret = purge;
    return 0;
}

int apply_purge(struct store *store, const struct command *command, struct command_result *result,
                struct error *error)
{
    struct purge purge;
    int rc = purge_find(store, command, DATABASE_PURGE, &purge, result, error);
    if (rc != 0 || result->code != 0)
        return rc;
    struct key key = key_of_u32(purge.id);
    rc = purge_step(store, key, purge.rows, &result->count, error);
    if (rc == 0 && result->count < purge.rows)
        rc = record_delete(&store->transaction, DATABASE_PURGE, key_slice(&key), error);
    return rc;
}

/* ---- Topics ---- */

/* The message ids of one run. */
struct run_ids {
    uint64_t ids[RUN_POSITIONS_MAX];
    uint32_t count;
    struct key key;
};

/* Reads the topic's first run. A damaged one has no ids: its messages stay. Errors: ERR_END. */
static int first_run(struct store *store, uint32_t topic_id, struct run_ids *ret_run,
                     struct error *error)
{
    struct cursor cursor = {0};
    struct key prefix = key_of_u32(topic_id);
    struct log_run run = {0};
    uint32_t owner;
    uint64_t first = 0;
    int rc =
        cursor_open_lenient(&store->transaction, DATABASE_LOG, key_slice(&prefix), &cursor, error);
    if (rc == 0 && !cursor_within(&cursor, key_slice(&prefix)))
        rc = ERR_END;
    if (rc == 0) {
        rc = key_read_position(cursor.key, &owner, &first);
        if (rc == 0 && !cursor.damaged)
            rc = log_run_decode(first, cursor.content, &run);
        if (rc != 0)
            record_error(error, rc, DATABASE_LOG, cursor.key);
    }
    for (uint32_t i = 0; rc == 0 && i < run.count; i++)
        ret_run->ids[i] = log_run_pair(&run, i).id;
    if (rc == 0) {
        ret_run->count = run.count;
        ret_run->key = key_of_position(topic_id, first);
    }
    cursor_close(&cursor);
    return rc;
}

static int by_number(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return left < right ? -1 : left > right;
}

int messages_remove(struct store *store, uint64_t *ids, uint32_t count, uint64_t *ret_bytes,
                    struct error *error)
{
    int rc = 0;
    qsort(ids, count, sizeof *ids, by_number);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct key key = key_of_u64(ids[i]);
        rc = record_delete(&store->transaction, DATABASE_RELEASED, key_slice(&key), error);
    }
    return rc == 0 ? body_remove(&store->transaction, store->level, machine_scratch(store), ids,
                                 count, ret_bytes, error)
                   : rc;
}

/* Removes whole runs until at least `rows` messages are gone. */
static int purge_runs(struct store *store, uint32_t topic_id, uint32_t rows, uint32_t *ret_gone,
                      struct error *error)
{
    uint32_t gone = 0;
    int rc = 0;
    while (rc == 0 && gone < rows) {
        struct run_ids run;
        rc = first_run(store, topic_id, &run, error);
        if (rc == 0)
            rc = messages_remove(store, run.ids, run.count, NULL, error);
        if (rc == 0)
            rc = record_delete(&store->transaction, DATABASE_LOG, key_slice(&run.key), error);
        if (rc == 0)
            gone += run.count > 0 ? run.count : 1;
    }
    *ret_gone = gone;
    return rc == ERR_END ? 0 : rc;
}

static int purge_scheduled(struct store *store, uint32_t topic_id, uint32_t rows,
                           uint32_t *ret_gone, struct error *error)
{
    uint64_t ids[RUN_POSITIONS_MAX];
    struct cursor cursor = {0};
    struct key prefix = key_of_u32(topic_id);
    uint64_t due_ms;
    uint32_t gone = 0;
    if (rows > RUN_POSITIONS_MAX)
        rows = RUN_POSITIONS_MAX;
    int rc = cursor_open_lenient(&store->transaction, DATABASE_SCHEDULE, key_slice(&prefix),
                                 &cursor, error);
    while (rc == 0 && gone < rows && cursor_within(&cursor, key_slice(&prefix))) {
        rc = key_read_due(cursor.key, &due_ms, &ids[gone]);
        if (cursor.damaged)
            ids[gone] = 0; /* The key may name a message of another topic. */
        if (rc != 0)
            rc = record_error(error, rc, DATABASE_SCHEDULE, cursor.key);
        else
            rc = cursor_delete(&cursor, error);
        if (rc == 0) {
            gone++;
            rc = cursor_next(&cursor, error);
        }
    }
    cursor_close(&cursor);
    *ret_gone = gone;
    if (rc != 0 && rc != ERR_END)
        return rc;
    return messages_remove(store, ids, gone, NULL, error);
}

static int topic_purge_step(struct store *store, uint32_t topic_id, uint32_t rows,
                            uint32_t *ret_gone, struct error *error)
{
    uint32_t gone;
    int rc = purge_runs(store, topic_id, rows, ret_gone, error);
    if (rc == 0 && *ret_gone < rows) {
        rc = purge_scheduled(store, topic_id, rows - *ret_gone, &gone, error);
        *ret_gone += gone;
    }
    for (size_t i = 0; rc == 0 && i < sizeof by_topic / sizeof *by_topic && *ret_gone < rows; i++) {
        rc = purge_database(store, by_topic[i], key_of_u32(topic_id), rows - *ret_gone, &gone,
                            error);
        *ret_gone += gone;
    }
    return rc;
}

static bool has_row(struct transaction *transaction, enum database database, struct key prefix)
{
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(transaction, database, key_slice(&prefix), &cursor, NULL);
    bool has = rc == 0 ? cursor_within(&cursor, key_slice(&prefix)) : rc != ERR_END;
    cursor_close(&cursor);
    return has;
}

bool topic_has_rows(struct transaction *transaction, uint32_t topic_id)
{
    struct key prefix = key_of_u32(topic_id);
    bool has = has_row(transaction, DATABASE_LOG, prefix) ||
               has_row(transaction, DATABASE_SCHEDULE, prefix);
    for (size_t i = 0; !has && i < sizeof by_topic / sizeof *by_topic; i++)
        has = has_row(transaction, by_topic[i], prefix);
    return has;
}

/* The purge ends with the first step that finds nothing. */
int apply_topic_purge(struct store *store, const struct command *command,
                      struct command_result *result, struct error *error)
{
    struct purge purge;
    int rc = purge_find(store, command, DATABASE_TOPIC_PURGE, &purge, result, error);
    if (rc != 0 || result->code != 0)
        return rc;
    struct key key = key_of_u32(purge.id);
    rc = topic_purge_step(store, purge.id, purge.rows, &result->count, error);
    if (rc == 0 && result->count == 0 && purge.rows > 0)
        rc = record_delete(&store->transaction, DATABASE_TOPIC_PURGE, key_slice(&key), error);
    return rc;
}
