/* publisher_id.h - finds the publisher that a user means. Thread: main. */
#ifndef POSTOFFICE_CLI_PUBLISHER_ID_H
#define POSTOFFICE_CLI_PUBLISHER_ID_H

#include "src/cli/args/invocation.h"

/* Returns the id, as digits, for an id or a name. A command looks a name up once, so that
 * all its requests mean the same publisher. Exits with an error unless exactly one
 * publisher has the name. */
const char *publisher_id_of(const struct invocation *invocation, const char *text);

#endif
