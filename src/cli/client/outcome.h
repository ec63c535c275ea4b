/* outcome.h - prints the result of a command that changes something, and asks for confirmation.
 *
 * A terminal gets one to three lines. Scripts get the whole object, one member per line.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_OUTCOME_H
#define POSTOFFICE_CLI_OUTCOME_H

#include "src/cli/args/invocation.h"

/* Prints the sentence, or `data` for scripts. The arguments are escaped, so they may come from a
 * server. */
void outcome_print(const json_t *data, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Prints a further line on a terminal, escaped in the same way. */
void outcome_hint(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Appends each member that `names` has, with its value from `data`: "max_in_flight = 64,
 * filter = -". */
void outcome_members(const json_t *names, const json_t *data, struct encoder *out);
/* Calls outcome_members() for the members that this call's flags have set. */
void outcome_changes(const struct invocation *invocation, const json_t *data, struct encoder *out);

/* Returns whether standard input and output are a terminal. */
bool outcome_is_interactive(void);
/* Asks a yes-or-no question. Returns true without asking if there is no terminal. */
bool outcome_confirm(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
