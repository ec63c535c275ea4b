/* status_limits.h - the part of `postoffice status` that names topics near their limits, and
 * inboxes that refuse. Thread: main. */
#ifndef POSTOFFICE_CLI_STATUS_LIMITS_H
#define POSTOFFICE_CLI_STATUS_LIMITS_H

#include "src/cli/client/client.h"

/* Prints each with what fills it, and the command to run next. Prints nothing if there is none, or
 * if the node refuses the lists. */
void status_print_limits(struct client *client);

#endif
