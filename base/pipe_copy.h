/* pipe_copy.h - keeps what a pipe has given, so that a node can read a secret from it again.
 *
 * A tool such as `sops exec-file` writes once, and opening its pipe again would wait for ever. So a
 * reader opens a copy in memory instead, which is renewed if a writer comes within five seconds and
 * finishes within a minute. Any other file is its own copy, as is every file before
 * pipe_copy_begin().
 * Thread: any. */
#ifndef POSTOFFICE_BASE_PIPE_COPY_H
#define POSTOFFICE_BASE_PIPE_COPY_H

#include "base/error.h"

#include <stdbool.h>

/* Begins to copy pipes. With `is_first_start`, the calling thread reads each new pipe without a
 * deadline, until a signal to stop is pending. Call it before other threads read files. */
void pipe_copy_begin(bool is_first_start);
/* Gives the calling thread's reads a deadline from now on. */
void pipe_copy_started(void);
/* Makes all reads give up at once, because the node is stopping. */
void pipe_copy_end(void);

/* Reads the pipe again, and returns the path of its copy, which stays the same and valid. If no
 * writer comes, that is the old copy. Returns NULL and sets ERR_INVALID if there is none, or the
 * read fails. It blocks. */
const char *pipe_copy_renew(const char *path, struct error *error);
/* The same for a single secret, whose writer need not close the pipe: five seconds of silence also
 * end it. */
const char *pipe_copy_renew_single(const char *path, struct error *error);

/* As pipe_copy_renew(), but reads the pipe only if there is no copy yet. */
const char *pipe_copy_path(const char *path, struct error *error);

#endif
