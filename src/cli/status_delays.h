/* status_delays.h - the part of `postoffice status` that says why messages wait.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_STATUS_DELAYS_H
#define POSTOFFICE_CLI_STATUS_DELAYS_H

#include "client.h"

/* Prints each reason with the command to run next. Prints nothing if no message is held up, or if
 * the node refuses the lists. */
void status_print_delays(struct client *client);

#endif
