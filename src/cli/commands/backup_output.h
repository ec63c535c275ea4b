/* backup_output.h - prints the summary and the progress of a backup. Thread: main. */
#ifndef POSTOFFICE_CLI_BACKUP_OUTPUT_H
#define POSTOFFICE_CLI_BACKUP_OUTPUT_H

#include "storage/copy/copy.h"

#include <jansson.h>

/* Returns the summary of a completely loaded backup. The caller releases it. */
json_t *backup_json(const struct copy_loader *loader);
/* Returns the hash in hexadecimal, as the API shows it. */
json_t *state_hash_json(struct state_hash hash);
/* Prints an object as JSON, or one member per line. */
void object_print(const json_t *object, bool json);

/* A progress line such as "180 of about 420 MB, 95 MB/s". It is shown only if standard error is a
 * terminal. Initialize it with {0}. */
struct progress_meter {
    uint64_t began_ms;
    uint64_t shown_ms;
};
void progress_meter_show(void *context, struct copy_progress progress);
void progress_meter_clear(const struct progress_meter *meter);

/* Warns on standard error if the backup is complete, but was made of a corrupt store. */
void backup_warn(const struct copy_loader *loader);

#endif
