/* wire.h - a blocking connection between two nodes, owned by one thread. A read or write fails if
 * the other side makes no progress for WIRE_SILENCE_S.
 *
 * Long transfers such as snapshots use it, so that they cost the loop nothing. After an error the
 * wire can only be closed. Thread: one at a time, never the loop, except where noted. */
#ifndef POSTOFFICE_RAFT_WIRE_H
#define POSTOFFICE_RAFT_WIRE_H

#include "base/error.h"
#include "base/slice.h"
#include "raft/net/secure.h"

enum { WIRE_SILENCE_S = 30 };

struct wire {
    int file;             /* The socket's descriptor plus 1; 0: none. */
    struct wire_tls *tls; /* The TLS session; NULL: the connection has no TLS. */
};

/* Connects to HOST:PORT, trying each address of a name. Errors: ERR_INVALID, ERR_UNAVAILABLE. */
int wire_dial(const char *address, uint32_t timeout_ms, struct wire *ret, struct error *error);
/* Takes over a connected socket. Any thread. Errors: ERR_IO, after which the socket is closed. */
int wire_adopt(int file, struct wire *ret, struct error *error);
/* wire_secure() starts TLS as a client of `host`. wire_continue() takes over an existing TLS
 * session. */
void wire_secure(struct wire *wire, struct ssl_ctx_st *credentials, const char *host);
void wire_continue(struct wire *wire, struct secure *secure);
/* Completes the TLS handshake of a keyed connection, after wire_continue(). */
int wire_establish(struct wire *wire, struct error *error);
/* Ends a blocked read or write. Another thread may call it. */
void wire_interrupt(const struct wire *wire);
void wire_close(struct wire *wire); /* Any thread may call it. A zeroed wire is fine. */

/* Returns false if the other side is known to have closed the connection. Does not block. */
bool wire_is_open(const struct wire *wire);

/* Writes all the bytes. */
int wire_write(struct wire *wire, struct slice bytes, struct error *error);
/* Reads exactly `length` bytes. */
int wire_read(struct wire *wire, void *bytes, size_t length, struct error *error);
/* Reads at least one byte. *ret_length is 0 at the end of the stream. */
int wire_read_some(struct wire *wire, void *bytes, size_t size, size_t *ret_length,
                   struct error *error);

#endif
