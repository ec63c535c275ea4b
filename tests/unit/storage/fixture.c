#include "fixture.h"

#include "tests/temporary.h"

#include <dirent.h>
#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

void expect_ok(int rc, const struct error *error)
{
    if (rc != 0)
        fail_msg("%s (%s)", error->text, error_text(rc));
}

/* ---- Directories and stores ---- */

void fixture_make_directory(char directory[64])
{
    assert_true(temporary_directory(directory, 64));
}

void fixture_remove_directory(const char *directory)
{
    DIR *listing = opendir(directory);
    struct dirent *entry;
    assert_non_null(listing);
    while ((entry = readdir(listing)) != NULL)
        if (entry->d_name[0] != '.')
            unlinkat(dirfd(listing), entry->d_name, 0);
    closedir(listing);
    assert_int_equal(rmdir(directory), 0);
}

static void open_store(struct fixture *fixture)
{
    struct store_options options = {
        .map_bytes = FIXTURE_MAP_BYTES,
        .idempotency_keys_max = FIXTURE_IDEMPOTENCY_KEYS,
    };
    struct error error = {0};
    expect_ok(store_open(fixture->directory, &options, &fixture->store, &error), &error);
}

void fixture_open(struct fixture *fixture)
{
    fixture_open_at(fixture, FEATURE_LEVEL_KNOWN);
}

void fixture_open_at(struct fixture *fixture, uint32_t level)
{
    struct encoder entry = {};
    *fixture = (struct fixture){0};
    fixture_make_directory(fixture->directory);
    open_store(fixture);
    if (level == FEATURE_LEVEL_FIRST)
        return;
    encode_level(&entry, level);
    assert_int_equal(fixture_apply_one(fixture, &entry).code, 0);
    encoder_close(&entry);
}

void fixture_reopen(struct fixture *fixture)
{
    store_close(fixture->store);
    open_store(fixture);
    fixture->index = store_applied_index(fixture->store);
}

void fixture_close(struct fixture *fixture)
{
    store_close(fixture->store);
    arena_close(&fixture->arena);
    fixture_remove_directory(fixture->directory);
}

struct command_result *fixture_apply(struct fixture *fixture, struct encoder *entry,
                                     uint32_t *ret_count)
{
    struct command_result *results;
    struct error error = {0};
    expect_ok(store_apply(fixture->store, ++fixture->index, encoder_slice(entry), &fixture->arena,
                          &results, ret_count, &error),
              &error);
    entry->length = 0;
    return results;
}

struct command_result fixture_apply_one(struct fixture *fixture, struct encoder *entry)
{
    uint32_t count;
    struct command_result *results = fixture_apply(fixture, entry, &count);
    assert_int_equal(count, 1);
    return results[0];
}

void fixture_commit(struct fixture *fixture)
{
    struct error error = {0};
    expect_ok(store_commit(fixture->store, &error), &error);
}

void fixture_data_path(const struct fixture *fixture, char path[100])
{
    snprintf(path, 100, "%s/data.mdb", fixture->directory);
}

void fixture_flip(const struct fixture *fixture, struct slice bytes, size_t offset)
{
    char path[100];
    struct stat stat;
    int flipped = 0;
    fixture_data_path(fixture, path);
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    assert_int_equal(fstat(fd, &stat), 0);
    size_t size = (size_t)stat.st_size;
    uint8_t *data = memory_new(size);
    assert_int_equal(pread(fd, data, size, 0), size);
    for (size_t at = 0; at + bytes.length <= size; at++) {
        if (memcmp(data + at, bytes.data, bytes.length) != 0)
            continue;
        uint8_t byte = data[at + offset] ^ 0x10;
        assert_int_equal(pwrite(fd, &byte, 1, (off_t)(at + offset)), 1);
        flipped++;
    }
    assert_true(flipped > 0);
    free(data);
    close(fd);
}

/* ---- Commands ---- */

bool fixture_damage(const struct fixture *fixture, enum database database, uint64_t number,
                    enum fixture_harm harm)
{
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi dbi;
    MDB_cursor *cursor;
    MDB_val key;
    MDB_val value;
    assert_int_equal(mdb_env_create(&env), 0);
    mdb_env_set_maxdbs(env, DATABASE_COUNT);
    assert_int_equal(mdb_env_open(env, fixture->directory, MDB_NOSYNC, 0600), 0);
    assert_int_equal(mdb_txn_begin(env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_dbi_open(txn, database_name(database), 0, &dbi), 0);
    assert_int_equal(mdb_cursor_open(txn, dbi, &cursor), 0);
    for (uint64_t i = 0; i <= number; i++) {
        if (mdb_cursor_get(cursor, &key, &value, MDB_NEXT) != 0) {
            mdb_txn_abort(txn);
            mdb_env_close(env);
            return false;
        }
    }
    uint8_t *copy = memory_new(value.mv_size);
    memcpy(copy, value.mv_data, value.mv_size);
    copy[value.mv_size / 2] ^= (uint8_t)harm;
    value.mv_data = copy;
    assert_int_equal(harm == FIXTURE_REMOVAL ? mdb_cursor_del(cursor, 0)
                                             : mdb_cursor_put(cursor, &key, &value, MDB_CURRENT),
                     0);
    mdb_cursor_close(cursor);
    assert_int_equal(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
    free(copy);
    return true;
}

struct slice fixture_key_text(int index)
{
    static const char *const keys[FIXTURE_KEYS] = {"k0", "k1", "k2", "k3", "k4", "k5"};
    return slice_text(keys[index]);
}

uint64_t fixture_key(int index)
{
    return key_hash(fixture_key_text(index));
}

struct topic_options fixture_topic(const char *name)
{
    return (struct topic_options){
        .name = slice_text(name),
        .origin_host = slice_text("http://origin.example/"),
    };
}

struct publisher_options fixture_publisher(const char *target)
{
    return (struct publisher_options){
        .target = slice_text(target),
        .type = PUBLISHER_HTTP,
        .timeout_seconds = 30,
        .retry_seconds = 30,
        .retry_seconds_max = 3600,
        .chunk_size = 100,
        .max_in_flight = 16,
        .max_attempts = 100,
    };
}

void encode_level(struct encoder *out, uint32_t level)
{
    command_level_encode(out, 0, &(struct command_level){level, slice_text("0")});
}

void encode_messages(struct encoder *out, uint64_t time_ms, uint32_t topic_id, uint32_t count,
                     const char *payload)
{
    encode_messages_once(out, time_ms, NULL, topic_id, count, payload);
}

struct idempotency fixture_request(const char *key, const char *body)
{
    struct idempotency request = {.route = IDEMPOTENT_MESSAGE, .key = slice_text(key)};
    idempotency_hash(slice_text(body), request.request_hash);
    return request;
}

void encode_messages_once(struct encoder *out, uint64_t time_ms, const struct idempotency *request,
                          uint32_t topic_id, uint32_t count, const char *payload)
{
    size_t begun = command_messages_begin_once(out, time_ms, request, count);
    for (uint32_t i = 0; i < count; i++) {
        struct message message = {.topic_id = topic_id, .payload = slice_text(payload)};
        message_encode(out, &message);
    }
    command_end(out, begun);
}

void encode_grant(struct encoder *out, uint64_t time_ms, uint32_t publisher_id, uint64_t from,
                  uint64_t upto, uint32_t examined, const uint64_t *open, uint32_t open_count)
{
    struct command_grant grant = {.publisher_id = publisher_id,
                                  .from = from,
                                  .upto = upto,
                                  .examined = examined,
                                  .open_count = open_count,
                                  .open = open};
    command_grant_encode(out, time_ms, &grant);
}

void encode_outcome(struct encoder *out, uint64_t time_ms, uint32_t publisher_id, uint64_t position,
                    enum delivery_state state, uint16_t status, uint64_t next_attempt_ms)
{
    struct outcome outcome = {
        .position = position,
        .state = state,
        .next_attempt_ms = next_attempt_ms,
        .attempt = {.number = 1,
                    .class = status < 300 ? ATTEMPT_OK : ATTEMPT_HTTP_5XX,
                    .status = status,
                    .started_ms = time_ms - 1,
                    .duration_ms = 1,
                    .response = slice_text(status < 300 ? "" : "sorry")},
    };
    struct command_outcomes outcomes = {
        .publisher_id = publisher_id, .count = 1, .outcomes = &outcome};
    command_outcomes_encode(out, time_ms, &outcomes);
}

void encode_positions(struct encoder *out, enum command_type type, uint64_t time_ms,
                      uint32_t publisher_id, uint64_t position)
{
    struct command_positions positions = {
        .publisher_id = publisher_id, .count = 1, .positions = &position};
    command_positions_encode(out, type, time_ms, &positions);
}
