/* message_origin.h - lets commands name a message at a centre by the public id that it got at its site.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_MESSAGE_ORIGIN_H
#define POSTOFFICE_CLI_MESSAGE_ORIGIN_H

#include "src/cli/client/client.h"

/* A site's message can be stored more than once, for example in two topics. */
enum message_use {
    MESSAGE_READ,   /* The command takes the newest copy. */
    MESSAGE_CHANGE, /* The command must be sure that there is only one. */
};

/* Replaces the first argument by the message's id at this cluster, if it is a site's id. Any other
 * id stays. Returns false after it has printed why the
 * command cannot go on. */
bool message_resolve_argument(struct invocation *invocation, enum message_use use);
/* Replaces each public id in --from and --to by the message's id at this cluster. Returns
 * false after it has printed why the command cannot go on. */
bool message_resolve_range(struct invocation *invocation);

#endif
