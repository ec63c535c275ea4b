/* flag_error.h - explains why the parser refused a flag. Thread: main. */
#ifndef POSTOFFICE_CLI_FLAG_ERROR_H
#define POSTOFFICE_CLI_FLAG_ERROR_H

#include "invocation.h"

/* Prints the reason and exits with status 2. `words` is the command line, ending with NULL, and
 * `next` is the index that the parser would read next. */
[[noreturn]] void flag_error(const struct invocation *invocation, char *const *words, int next);

#endif
