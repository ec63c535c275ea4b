/* socket_share.h - one limit for the sockets to all targets, whichever pool keeps them.
 *
 * The scheduler limits those that are in use. Beyond the limit, the connections that have been idle
 * for longest are closed.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_SOCKET_SHARE_H
#define POSTOFFICE_TARGETS_SOCKET_SHARE_H

#include "base/list.h"

#include <stdbool.h>
#include <stdint.h>

/* A connection embeds it, zeroed at first. */
struct idle_socket {
    TAILQ_ENTRY(idle_socket) link;
    void (*close)(struct idle_socket *socket); /* NULL: it is not idle. */
};

struct socket_share {
    uint32_t count; /* Of open sockets; their pools count them. */
    uint32_t count_max;
    bool has_refused;               /* Since the last trim. */
    TAILQ_HEAD(, idle_socket) idle; /* The last used one last. */
};

void socket_share_init(struct socket_share *share, uint32_t count_max);

/* Returns a new `descriptor`, unless it is one of those that targets must leave: then closes it, and
 * returns -1 with errno EMFILE. A negative one is returned as it is. */
int socket_share_admit(struct socket_share *share, int descriptor);

void socket_share_enter_idle(struct socket_share *share, struct idle_socket *socket,
                             void (*close)(struct idle_socket *socket));
/* Does nothing if it is not idle. */
void socket_share_leave_idle(struct socket_share *share, struct idle_socket *socket);

/* Closes idle connections beyond the limit, or all after a refusal. Must not be called from a
 * callback of libcurl. */
void socket_share_trim(struct socket_share *share);

#endif
