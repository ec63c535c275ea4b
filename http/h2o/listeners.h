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
    /* Takes over a non-blocking descriptor. It gets -1 if no descriptor was left; that listener
     * then pauses until listeners_resume(). */
    void (*accepted)(void *context, int fd, struct ip_address peer);
    void *context;
    LIST_HEAD(, listener) all;
};

/* Listens on HOST:PORT, for a name on all its addresses with one port. It skips addresses that this
 * machine lacks, such as ::1 without IPv6, as long as one is left. Errors name the address. */
int listeners_add(struct listeners *listeners, const char *address, uint16_t *ret_port,
                  struct error *error);
void listeners_resume(struct listeners *listeners);
/* Frees the ports at once, and the memory in the next turn of the loop. */
void listeners_close(struct listeners *listeners);

#endif
