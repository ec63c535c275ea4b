/* copy_words.h - what a backup says of itself, and how far one is.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_COPY_WORDS_H
#define POSTOFFICE_CLI_COPY_WORDS_H

#include "storage/copy.h"

#include <jansson.h>

/* Of a copy that has come whole: bytes, created_at, version, level, applied_index,
 * state_hash. The caller releases it. */
json_t *copy_json(const struct copy_loader *loader);
/* "0123..." as the API shows it. */
json_t *state_hash_json(struct state_hash hash);
/* Prints an object as JSON, or a member a line. */
void object_print(const json_t *object, bool json);

/* A line on standard error that is written over itself, when that is a terminal:
 * "180 of about 420 MB, 95 MB/s". Begins as {0}. */
struct copy_meter {
    uint64_t began_ms;
    uint64_t shown_ms;
};
void copy_meter_show(void *context, struct copy_progress progress);
void copy_meter_clear(const struct copy_meter *meter);

#endif
