/* pipe_copy.h - keeps what a pipe has given, so that a node can read a secret from it again.
 *
 * A tool such as `sops exec-file` writes once, and opening its pipe again would wait for ever. So a
 * reader opens a copy in memory instead, which is renewed if a writer comes within five seconds.
 * Any other file is its own copy, as is every file before pipe_copy_begin().
 * Thread: any. */
#ifndef POSTOFFICE_BASE_PIPE_COPY_H
#define POSTOFFICE_BASE_PIPE_COPY_H

#include "base/error.h"

#include <stdbool.h>

/* Begins to copy pipes. With `is_first_start`, the calling thread reads each new pipe without a
 * deadline, until a signal to stop is pending. Call it before other threads read files. */
void pipe_copy_begin(bool is_first_start);
/* Makes all reads give up at once, because the node is stopping. */
void pipe_copy_end(void);

/* Reads the pipe again, and returns the path of its copy, which stays the same and valid. Returns
 * NULL and sets ERR_INVALID only if the pipe has never given anything. It blocks. */
const char *pipe_copy_renew(const char *path, struct error *error);

/* Returns the path of the copy without reading the pipe, or `path` if there is no copy. */
const char *pipe_copy_path(const char *path);

#endif
