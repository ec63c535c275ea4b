/* output_file.h - a command's output: either standard output, or a file that appears
 * atomically and is deleted if a signal ends the command. Write it with
 * atomic_file_write(). Thread: main; one file at a time. */
#ifndef POSTOFFICE_CLI_OUTPUT_FILE_H
#define POSTOFFICE_CLI_OUTPUT_FILE_H

#include "base/atomic_file.h"

/* Opens the output; the path "-" means standard output. Errors: ERR_INVALID (not a regular
 * file), ERR_IO, ERR_NO_SPACE. */
int output_file_open(const char *path, struct atomic_file *ret, struct error *error);
int output_file_commit(struct atomic_file *file, struct error *error);
/* Deletes the file unless it was committed. */
void output_file_close(struct atomic_file *file);

#endif
