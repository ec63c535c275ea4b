/* certificate.h - reads a certificate with its key for a server or client that speaks TLS.
 * Thread: any; blocks on the disk. */
#ifndef POSTOFFICE_BASE_CERTIFICATE_H
#define POSTOFFICE_BASE_CERTIFICATE_H

#include "base/error.h"

#include <stdint.h>

struct ssl_ctx_st;    /* OpenSSL's SSL_CTX */
struct x509_store_st; /* OpenSSL's X509_STORE */

/* Puts a chain of certificates, the own one first, and its private key into the context; both are
 * PEM, the key without a passphrase. Errors: ERR_INVALID, with the file and what is wrong with
 * it. */
int certificate_use(struct ssl_ctx_st *tls, const char *certificate_file, const char *key_file,
                    struct error *error);

/* Adds the authorities of a PEM file to the store. Errors: as above. */
int certificate_trust(struct x509_store_st *store, const char *file, struct error *error);

/* Returns when the context's own certificate expires, or an authority above it if that is earlier,
 * in seconds since the epoch. NULL: 0. */
uint64_t certificate_expires_s(const struct ssl_ctx_st *tls);

/* Returns the file of this system's authorities: `usual`, which libcurl was built with, or where
 * another distribution has them if that does not exist. */
const char *certificate_authorities_file(const char *usual);

/* Sets the words for the first thing that went wrong in OpenSSL, which is the cause, and empties
 * its queue: "DOING FILE: reason". Returns ERR_INVALID. */
int certificate_error(struct error *error, const char *doing, const char *file);

#endif
