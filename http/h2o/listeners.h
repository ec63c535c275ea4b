/* listeners.h - the sockets on which clients connect.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_LISTENERS_H
#define POSTOFFICE_HTTP_LISTENERS_H

#include "base/error.h"
#include "base/ip_address.h"
#include "base/list.h"

#include <uv.h>

struct listeners {
    uv_loop_t *loop;
    /* Called with the non-blocking descriptor of each new connection, which it takes over. `fd` is
     * -1 if the process has no descriptor left; that listener then pauses until
     * listeners_resume(). */
    void (*accepted)(void *context, int fd, struct ip_address peer);
    void *context;
    LIST_HEAD(, listener) all;
};

/* Listens on HOST:PORT. If HOST is a name, it listens on all its addresses with the same port.
 * Addresses that this machine lacks, such as ::1 without IPv6, are skipped as long as one is left.
 * Errors name the address. */
int listeners_add(struct listeners *listeners, const char *address, uint16_t *ret_port,
                  struct error *error);
void listeners_resume(struct listeners *listeners);
/* Frees the ports at once, and the memory in the next turn of the loop. */
void listeners_close(struct listeners *listeners);

#endif
