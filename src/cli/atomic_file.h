/* atomic_file.h - writes a file that appears complete or not at all.
 *
 * It is written under a temporary name in the same directory, readable only by its owner, and then
 * renamed. A signal that ends the program deletes it. Thread: main; one file at a time. */
#ifndef POSTOFFICE_CLI_ATOMIC_FILE_H
#define POSTOFFICE_CLI_ATOMIC_FILE_H

#include "base/error.h"
#include "base/slice.h"

struct atomic_file {
    const char *path; /* "-": standard output. */
    char *temporary;  /* The name until the commit, or NULL. */
    int file;
};

/* Errors: ERR_INVALID (the path is not a regular file), ERR_IO, ERR_NO_SPACE. */
int atomic_file_open(const char *path, struct atomic_file *ret, struct error *error);
int atomic_file_write(struct atomic_file *file, struct slice bytes, struct error *error);
/* Syncs the file and renames it, replacing an existing one. */
int atomic_file_commit(struct atomic_file *file, struct error *error);
/* Deletes the file unless it was committed. */
void atomic_file_close(struct atomic_file *file);

/* Makes the name of a new or renamed file durable. */
int sync_parent_directory(const char *path, struct error *error);

#endif
