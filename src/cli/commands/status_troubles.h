/* status_troubles.h - prints the node's list of troubles for `postoffice status`. Thread: main. */
#ifndef POSTOFFICE_CLI_STATUS_TROUBLES_H
#define POSTOFFICE_CLI_STATUS_TROUBLES_H

#include "src/cli/client/client.h"

/* With `local` the node answers without a leader. Returns false if it gave no list, as before 0.5.0;
 * the publishers whose messages have waited longest are printed then. */
bool status_print_troubles(const struct invocation *invocation, struct client *client, bool local);

#endif
