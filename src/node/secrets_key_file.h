/* secrets_key_file.h - reads --secrets-key-file (storage/model/seal_keys.h). */
#ifndef POSTOFFICE_SECRETS_KEY_FILE_H
#define POSTOFFICE_SECRETS_KEY_FILE_H

#include "storage/model/seal_keys.h"

/* Reads the file's keys. The caller must wipe *ret. Thread: any; it blocks on the disk. */
int secrets_key_file_read(const char *path, struct seal_file *ret, struct error *error);

/* Adds the file's keys and logs their ids. Warns if it lacks the cluster's key. Thread: the loop. */
int secrets_key_file_take(struct seal_keys *keys, const struct seal_file *file,
                          uint64_t cluster_key, struct error *error);

#endif
