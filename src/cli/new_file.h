/* new_file.h - a file that is there whole or not at all.
 *
 * It is written under another name beside its place, readable by its owner alone,
 * and renamed once it is complete. A signal that ends the program deletes it.
 * Thread: main; one file at a time. */
#ifndef POSTOFFICE_CLI_NEW_FILE_H
#define POSTOFFICE_CLI_NEW_FILE_H

#include "base/error.h"
#include "base/slice.h"

struct new_file {
    const char *path; /* "-": standard output. */
    char *place;      /* Its name until it is complete; NULL: none. */
    int file;
};

/* Errors: ERR_INVALID (something else is there), ERR_IO, ERR_NO_SPACE. */
int new_file_open(const char *path, struct new_file *ret, struct error *error);
int new_file_write(struct new_file *file, struct slice bytes,
                   struct error *error);
/* Puts it in its place, durably, in place of one that is there. */
int new_file_commit(struct new_file *file, struct error *error);
/* Deletes what was not committed. */
void new_file_close(struct new_file *file);

/* Makes the name of a new or renamed file durable. */
int sync_parent_directory(const char *path, struct error *error);

#endif
