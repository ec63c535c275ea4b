/* suggestion.h - makes the commands that a message suggests work when they are pasted.
 *
 * A message writes a command as `postoffice publisher test 1'. If that command uses the API, it gets
 * this call's --url and --ca-file, or it would go to another node. Thread: main. */
#ifndef POSTOFFICE_CLI_SUGGESTION_H
#define POSTOFFICE_CLI_SUGGESTION_H

#include "invocation.h"

#include <stdio.h>

/* Notes the flags of this call. The invocation must outlive all suggestions. */
void suggestion_init(const struct invocation *invocation);

/* Prints as fprintf() does, and completes the commands in the text. Standard output stays as it is
 * for scripts, unless it is a terminal. */
void suggest(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
