/* atomic_file.h - writes a file that appears complete or not at all, also after a power loss.
 *
 * It is written under a temporary name in the same directory, synced, and then renamed.
 * Errors: ERR_IO, ERR_NO_SPACE. Thread: any that may block. */
#ifndef POSTOFFICE_BASE_ATOMIC_FILE_H
#define POSTOFFICE_BASE_ATOMIC_FILE_H

#include "base/error.h"
#include "base/slice.h"

#include <sys/types.h>

struct atomic_file {
    const char *path; /* The file's final name, borrowed. */
    char *temporary;  /* The name until the commit; NULL: not open. */
    int fd;
};

/* Creates a file with a random name, which only its owner can read. */
int atomic_file_open(const char *path, struct atomic_file *ret, struct error *error);
int atomic_file_write(struct atomic_file *file, struct slice bytes, struct error *error);
/* Syncs the file and gives it its final name. An existing file of that name is replaced. */
int atomic_file_commit(struct atomic_file *file, struct error *error);
/* Deletes the file unless it was committed. */
void atomic_file_close(struct atomic_file *file);

/* Opens, writes and commits in one call. Only one process may write the file, because the temporary
 * name is always PATH.new. That way, crashes leave at most one such file behind. */
int atomic_file_replace(const char *path, mode_t mode, struct slice bytes, struct error *error);

#endif
