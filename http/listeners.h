/* listeners.h - the sockets on which clients connect.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_LISTENERS_H
#define POSTOFFICE_HTTP_LISTENERS_H

#include "base/error.h"
#include "base/list.h"

#include <uv.h>

struct listeners {
    uv_loop_t *loop;
    /* Gets a descriptor that does not block, and owns it. -1: there was none to be had, and
     * that listener rests until listeners_resume(). */
    void (*accepted)(void *context, int fd);
    void *context;
    LIST_HEAD(, listener) all;
};

/* Listens on HOST:PORT, on each address of a name, all with one port. Those that this
 * machine does not have (::1 where IPv6 is off) are left out while there is another.
 * Errors name the address. */
int listeners_add(struct listeners *listeners, const char *address,
                  uint16_t *ret_port, struct error *error);
void listeners_resume(struct listeners *listeners);
/* The ports are free at once; the memory goes when the loop has turned. */
void listeners_close(struct listeners *listeners);

#endif
