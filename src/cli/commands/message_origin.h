/* message_origin.h - finds a message at a centre by the public id that it got at its site.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_MESSAGE_ORIGIN_H
#define POSTOFFICE_CLI_MESSAGE_ORIGIN_H

#include "src/cli/client/client.h"

/* Gets the message with this id or, after a 404, the newest with this origin id. That search ends
 * after a few seconds, and then says on standard error how to continue it. */
struct answer message_get_by_any_id(struct client *client, const char *id);

#endif
