/* tls.h - loads the certificate of the API, for TLS 1.2 and 1.3.
 *
 * A new certificate applies to new connections. Open ones keep the old one.
 * Thread: any for tls_load() and tls_free(); the loop for the rest. */
#ifndef POSTOFFICE_HTTP_TLS_H
#define POSTOFFICE_HTTP_TLS_H

#include "base/error.h"

#include <stdatomic.h>

struct ssl_ctx_st; /* OpenSSL's SSL_CTX */

/* Reads a chain of certificates, the server's own first, and its private key, both PEM. It blocks
 * on the disk. Errors: ERR_INVALID, with the file and the reason. */
int tls_load(const char *certificate_file, const char *key_file, struct ssl_ctx_st **ret_context,
             struct error *error);
/* Offers HTTP/1.1 by ALPN (RFC 7301), and HTTP/2 if that is wanted. Call it once, before the
 * context is used.
 *
 * HTTP/2 is preferred until *ending becomes true. Connections are then closed after each answer,
 * which suits HTTP/1.1 better. *ending must live as long as handshakes may come. */
void tls_offer_protocols(struct ssl_ctx_st *context, bool http2, atomic_bool *ending);
/* Adds a reference to a context, which tls_free() releases. Both accept NULL. */
struct ssl_ctx_st *tls_share(struct ssl_ctx_st *context);
void tls_free(struct ssl_ctx_st *context);

#endif
