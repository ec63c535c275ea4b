/* secure.h - TLS between members, without I/O.
 *
 *     socket --secure_feed()--> | TLS 1.3 | --secure_read()--> plain bytes
 *     socket <-secure_output()- |         | <-secure_write()-- plain bytes
 *
 * Both ends show a certificate that the cluster's authorities have signed. Who
 * dials also requires the name or address that it dials to be in the other's;
 * who listens learns from the handshake of handshake.h, which goes on inside,
 * which member it is, and then asks secure_check_host().
 * Thread: one at a time; any for the credentials. */
#ifndef POSTOFFICE_RAFT_SECURE_H
#define POSTOFFICE_RAFT_SECURE_H

#include "base/error.h"
#include "base/slice.h"

struct ssl_ctx_st; /* OpenSSL's SSL_CTX: the credentials. */

enum {
    /* The first byte of each TLS record that begins a connection. */
    SECURE_FIRST_BYTE = 0x16,
    /* The plain bytes of a full record; what is written is cut into these. */
    SECURE_RECORD = 16 * 1024,
    /* What may be written before the other side is known. */
    SECURE_EARLY = 128,
};

/* The steps in which a running cluster begins to use TLS. */
enum secure_mode {
    SECURE_OFF,     /* No certificate: plain, both ways. */
    SECURE_ALLOW,   /* Dials plain, accepts both. */
    SECURE_PREFER,  /* Dials with TLS, plain where that fails. */
    SECURE_REQUIRE, /* TLS alone, both ways. */
};

/* ---- Credentials ---- */

struct secure_files {
    const char *certificate; /* With intermediate ones; PEM, as the others. */
    const char *key;
    const char *authorities; /* Who signs the members' certificates. */
};

/* Blocks on the disk. Errors: ERR_INVALID, with the file and what is wrong. */
int secure_load(const struct secure_files *files, struct ssl_ctx_st **ret,
                struct error *error);
struct ssl_ctx_st *secure_share(struct ssl_ctx_st *credentials);
void secure_unload(struct ssl_ctx_st *credentials);
/* Looks at the own certificate as other members will that reach this node at
 * `host` (NULL: anywhere). Errors: ERR_CONFLICT, with why they will refuse it. */
int secure_try(struct ssl_ctx_st *credentials, const char *host,
               struct error *error);

/* ---- One end of a connection ---- */

struct secure;

/* Dials `host`, whose first words are then in the output; NULL: listens. Keeps
 * a share of the credentials. */
struct secure *secure_new(struct ssl_ctx_st *credentials, const char *host);
void secure_free(struct secure *secure); /* NULL is fine. */

/* Bytes from the socket, borrowed until secure_read() finds nothing more; what it
 * has not read by the next call is lost. */
void secure_feed(struct secure *secure, struct slice bytes);
/* Writes plain bytes into the room; 0: there are none yet. What has to be
 * answered is in the output then, also after an error. Errors, with words:
 * ERR_CONFLICT (a certificate was refused, here or there), ERR_INVALID (no
 * TLS, or damaged), ERR_END (the other side has ended it). */
int secure_read(struct secure *secure, void *room, size_t size,
                size_t *ret_length, struct error *error);
/* secure_read() would find nothing more: spares the attempt, which costs as much as
 * a small frame. */
bool secure_is_drained(const struct secure *secure);
/* Takes plain bytes; up to SECURE_EARLY of them wait for the other side to be
 * known. Errors: ERR_IO. */
int secure_write(struct secure *secure, struct slice plain,
                 struct error *error);
/* What is to be sent now, once. Valid until the next secure_read() or
 * secure_write(). */
struct slice secure_output(struct secure *secure);

/* Whether the other side's certificate is for this host. Errors: ERR_CONFLICT,
 * which names both. */
int secure_check_host(const struct secure *secure, const char *host,
                      struct error *error);

#endif
