/* pipe_copy.h - keeps what a pipe has given, so that a node can read a secret from it again.
 *
 * A tool such as `sops exec-file` writes once, and opening its pipe again would wait for ever. So
 * readers open a copy in memory instead. The copy is renewed if a writer comes within five seconds
 * and finishes within a minute. For a file that is no pipe, and for every file before
 * pipe_copy_begin(), the functions return the file's own path.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_PIPE_COPY_H
#define POSTOFFICE_BASE_PIPE_COPY_H

#include "base/error.h"

/* Switches the copying of pipes on. With `is_first_start`, the calling thread waits for each new
 * pipe without a deadline, unless a signal to stop is pending. Call it before other threads read
 * files. */
void pipe_copy_begin(bool is_first_start);
/* Gives the calling thread's reads a deadline from now on. */
void pipe_copy_started(void);
/* Makes all reads give up at once, because the node is stopping. */
void pipe_copy_end(void);

/* Reads the pipe again, and returns the path of its copy. That path never changes, and stays valid.
 * If no writer comes, the copy keeps its old content. Returns NULL and sets ERR_INVALID if there is
 * no copy, or if the read fails. It blocks. */
const char *pipe_copy_renew(const char *path, struct error *error);
/* Like pipe_copy_renew(), for a pipe with a single secret. Its writer need not close the pipe: five
 * seconds of silence also end the secret. */
const char *pipe_copy_renew_single(const char *path, struct error *error);

/* As pipe_copy_renew(), but reads the pipe only if there is no copy yet. */
const char *pipe_copy_path(const char *path, struct error *error);

#endif
