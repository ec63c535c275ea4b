/* fixture.h - what the storage tests share: a directory that goes away, a seeded stream of numbers,
 * entries built in a few words. */
#ifndef POSTOFFICE_TESTS_STORAGE_FIXTURE_H
#define POSTOFFICE_TESTS_STORAGE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "storage/apply/store.h"
#include "storage/db/schema.h"
#include "storage/db/state_hash.h"
#include "storage/model/command.h"
#include "storage/model/feature_level.h"
#include "storage/model/idempotency.h"
#include "storage/query/query.h"
#include "storage/query/verify.h"
#include "storage/search/search.h"
#include "tests/random.h"

struct fixture {
    char directory[64];
    struct store *store;
    struct arena arena; /* Of results and queries; the test may close it. */
    uint64_t index;     /* Of the last entry applied. */
};

enum {
    FIXTURE_MAP_BYTES = 256 << 20,
    FIXTURE_IDEMPOTENCY_KEYS = 8,
    FIXTURE_KEYS = 6,
};

void fixture_make_directory(char directory[64]);
void fixture_remove_directory(const char *directory);
/* A new store in a new directory, at the feature level that ships. Its first entry has raised it. */
void fixture_open(struct fixture *fixture);
/* The same at another level. At FEATURE_LEVEL_FIRST, no entry has been applied. */
void fixture_open_at(struct fixture *fixture, uint32_t level);
/* Closes the store and opens it again. */
void fixture_reopen(struct fixture *fixture);
void fixture_close(struct fixture *fixture); /* Removes the directory. */

/* Fail the test with the error's words. */
void expect_ok(int rc, const struct error *error);

/* Applies the entry under the next index and empties the encoder. The results live in the fixture's
 * arena. */
struct command_result *fixture_apply(struct fixture *fixture, struct encoder *entry,
                                     uint32_t *ret_count);
/* One command's result, which must be the entry's only one. */
struct command_result fixture_apply_one(struct fixture *fixture, struct encoder *entry);
void fixture_commit(struct fixture *fixture);

void fixture_data_path(const struct fixture *fixture, char path[100]);
/* Flips one bit in the byte at `offset` behind each occurrence of `bytes` in the data file: old
 * pages may hold it too. */
void fixture_flip(const struct fixture *fixture, struct slice bytes, size_t offset);

enum fixture_harm {
    FIXTURE_ONE_BIT = 4,
    FIXTURE_ONE_BYTE = 0xff,
    FIXTURE_REMOVAL = 0, /* No checksum shows it. */
};
/* Harms the value of the record with this number in a closed store. Returns false if there is
 * none. */
bool fixture_damage(const struct fixture *fixture, enum database database, uint64_t number,
                    enum fixture_harm harm);

/* The keys of messages that tests use: "k0" and so on; and their hashes. */
struct slice fixture_key_text(int index);
uint64_t fixture_key(int index);

struct topic_options fixture_topic(const char *name);
struct publisher_options fixture_publisher(const char *target);
void encode_level(struct encoder *out, uint32_t level);
/* A MESSAGES command of `count` messages with `payload`. */
void encode_messages(struct encoder *out, uint64_t time_ms, uint32_t topic_id, uint32_t count,
                     const char *payload);
/* The same for a request under a key, whose body is `body`; NULL: no key. */
struct idempotency fixture_request(const char *key, const char *body);
void encode_messages_once(struct encoder *out, uint64_t time_ms, const struct idempotency *request,
                          uint32_t topic_id, uint32_t count, const char *payload);
void encode_grant(struct encoder *out, uint64_t time_ms, uint32_t publisher_id, uint64_t from,
                  uint64_t upto, uint32_t examined, const uint64_t *open, uint32_t open_count);
void encode_outcome(struct encoder *out, uint64_t time_ms, uint32_t publisher_id, uint64_t position,
                    enum delivery_state state, uint16_t status, uint64_t next_attempt_ms);
void encode_positions(struct encoder *out, enum command_type type, uint64_t time_ms,
                      uint32_t publisher_id, uint64_t position);

#endif
