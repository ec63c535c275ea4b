/* disk.h - the few file operations that durability rests on.
 *
 * Each returns 0, or an error whose text names the file. Thread: any but the loop; they wait for
 * the disk. */
#ifndef POSTOFFICE_RAFT_DISK_H
#define POSTOFFICE_RAFT_DISK_H

#include "base/error.h"

#include <stddef.h>
#include <stdint.h>

/* Writes everything, despite short writes and signals. */
int disk_write(int file, const void *bytes, size_t length, uint64_t offset, const char *name,
               struct error *error);

/* Reads `length` bytes, or fewer at the end of the file. */
int disk_read(int file, void *bytes, size_t length, uint64_t offset, const char *name,
              size_t *ret_length, struct error *error);

/* Calls fdatasync(). After an error the file's contents are unknown: never retry. */
int disk_sync(int file, const char *name, struct error *error);

/* Makes names in the directory durable: renames, creations, removals. */
int disk_sync_directory(int directory, struct error *error);

/* Opens a directory. With `create`, makes it durably if it is missing; its parent must exist. */
int disk_open_directory(int parent, const char *path, bool create, int *ret_directory,
                        struct error *error);

/* Returns random bits for seeds and ids. */
uint64_t disk_random(void);

#endif
