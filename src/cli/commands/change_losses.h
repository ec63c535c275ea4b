/* change_losses.h - asks on a terminal before a change of options can remove undelivered messages,
 * or makes a topic refuse new ones.
 *
 * The questions state the amounts, so that a user notices a forgotten unit. The web admin's
 * questions are in ui/src/words/removals.ts. Thread: main. */
#ifndef POSTOFFICE_CLI_CHANGE_LOSSES_H
#define POSTOFFICE_CLI_CHANGE_LOSSES_H

#include "src/cli/args/invocation.h"

/* These return whether to send `changes` to `path`. If not, they have printed why. */
bool change_losses_confirm_topic(const struct invocation *invocation, const char *path,
                                 json_t *changes);
bool change_losses_confirm_publisher(const struct invocation *invocation, const char *path,
                                     json_t *changes);

#endif
