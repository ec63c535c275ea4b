/* certificate.h - reads a certificate with its key for a server or client that speaks TLS.
 * Thread: any; blocks on the disk. */
#ifndef POSTOFFICE_BASE_CERTIFICATE_H
#define POSTOFFICE_BASE_CERTIFICATE_H

#include "base/error.h"

#include <stdint.h>

struct ssl_ctx_st;    /* OpenSSL's SSL_CTX */
struct x509_store_st; /* OpenSSL's X509_STORE */

/* Loads a chain of certificates and its private key into the context. Both files are PEM. The chain
 * begins with this end's own certificate, and the key has no passphrase. Errors: ERR_INVALID, which
 * names the file and what is wrong with it. */
int certificate_use(struct ssl_ctx_st *tls, const char *certificate_file, const char *key_file,
                    struct error *error);

/* Adds the authorities of a PEM file to the store. Errors: as certificate_use(). */
int certificate_trust(struct x509_store_st *store, const char *file, struct error *error);

/* Returns when the context's certificate or an authority in its chain expires, whichever is first,
 * in seconds since the epoch. Returns 0 if `tls` is NULL. */
uint64_t certificate_expires_s(const struct ssl_ctx_st *tls);

/* Returns the path of this system's file of authorities. That is `usual`, the path that libcurl was
 * built with, if it exists. Otherwise the paths of other distributions are tried. */
const char *certificate_authorities_file(const char *usual);

/* Sets the error to "DOING FILE: reason", empties OpenSSL's queue of errors, and returns
 * ERR_INVALID. The reason is the first error in that queue, which has caused the others. */
int certificate_error(struct error *error, const char *doing, const char *file);

#endif
