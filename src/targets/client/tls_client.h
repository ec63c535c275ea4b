/* tls_client.h - TLS for connections to targets: one OpenSSL context for all of them, with the
 * authorities of ca_store.h, and sessions that are resumed.
 *
 * A target must show a certificate for its name.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_TLS_CLIENT_H
#define POSTOFFICE_TARGETS_TLS_CLIENT_H

#include "base/endpoint.h"
#include "ca_store.h"

#include <openssl/ssl.h>

struct tls_client;

/* The store must outlive the client. */
struct tls_client *tls_client_new(struct ca_store *store);
void tls_client_free(struct tls_client *client); /* NULL is fine. */

/* Returns the client's side of a connection over this socket, before the handshake; NULL: out of
 * memory, or no authorities. The endpoint must outlive it. Free it with SSL_free(). Offers the last
 * session if *resumes is true, and clears that if there is none. */
SSL *tls_client_connect(struct tls_client *client, int descriptor, const struct endpoint *endpoint,
                        bool *resumes);

/* Writes why the handshake failed, in libcurl's words. OpenSSL's errors and errno must still be
 * there. */
void tls_client_explain(const SSL *tls, const struct endpoint *endpoint, char *to, size_t size);

#endif
