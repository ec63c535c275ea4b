/* status_sites.h - the part of `postoffice status` that names silent sites, and those that could not
 * replay a loss. Thread: main. */
#ifndef POSTOFFICE_CLI_STATUS_SITES_H
#define POSTOFFICE_CLI_STATUS_SITES_H

#include "src/cli/client/client.h"

/* Prints nothing if there is none, or if the node refuses the list. */
void status_print_sites(struct client *client);

#endif
