/* change_losses.h - asks on a terminal before a change of options can remove undelivered messages.
 *
 * The questions have the amounts, which reveal a forgotten unit. ui/src/words/removals.ts has the web
 * admin's. Thread: main. */
#ifndef POSTOFFICE_CLI_CHANGE_LOSSES_H
#define POSTOFFICE_CLI_CHANGE_LOSSES_H

#include "src/cli/args/invocation.h"

/* These return whether to send `changes` to `path`. If not, they have said why. */
bool change_losses_confirm_topic(const struct invocation *invocation, const char *path,
                                 json_t *changes);
bool change_losses_confirm_publisher(const struct invocation *invocation, const char *path,
                                     json_t *changes);

#endif
