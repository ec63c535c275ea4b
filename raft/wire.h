/* wire.h - a connection between two nodes that a thread has for itself: reads and
 * writes wait, at most WIRE_SILENCE_S for the other side to take or send anything.
 *
 * What takes long and much (the state of a member that is rebuilt) goes over
 * such a connection, so that it costs the loop nothing.
 * Errors have words; after one the wire can only be closed.
 * Thread: one at a time, never the loop, except where noted. */
#ifndef POSTOFFICE_RAFT_WIRE_H
#define POSTOFFICE_RAFT_WIRE_H

#include "base/error.h"
#include "base/slice.h"
#include "raft/secure.h"

#include <stdbool.h>

enum { WIRE_SILENCE_S = 30 };

struct wire {
    int file;             /* Socket + 1; 0: none. */
    struct wire_tls *tls; /* NULL: plain. */
};

/* Connects to HOST:PORT, trying each address of a name. Errors: ERR_INVALID,
 * ERR_UNAVAILABLE. */
int wire_dial(const char *address, uint32_t timeout_ms, struct wire *ret,
              struct error *error);
/* Takes a connected socket over. Any thread. Errors: ERR_IO; the socket is closed
 * then. */
int wire_adopt(int file, struct wire *ret, struct error *error);
/* From now on all goes through TLS: as who has dialed this host, or on with what
 * was begun on this connection, which it takes. */
void wire_secure(struct wire *wire, struct ssl_ctx_st *credentials,
                 const char *host);
void wire_continue(struct wire *wire, struct secure *secure);
/* A second thread may call it to end a wait of the first. */
void wire_interrupt(const struct wire *wire);
void wire_close(struct wire *wire); /* Any thread. A zeroed one is fine. */

/* Whether the other side may still read: it has not closed the connection, as far
 * as this machine has heard. Does not wait. */
bool wire_is_open(const struct wire *wire);

/* Both ends are loopback addresses. */
bool wire_is_loopback(const struct wire *wire);

/* Writes all of it. */
int wire_write(struct wire *wire, struct slice bytes, struct error *error);
/* Reads exactly so many bytes. */
int wire_read(struct wire *wire, void *bytes, size_t length,
              struct error *error);
/* Reads what there is, at least a byte; *ret_length is 0 at the end. */
int wire_read_some(struct wire *wire, void *bytes, size_t size,
                   size_t *ret_length, struct error *error);

#endif
