/* tls_names.h - whether a server's certificate is for the host of a URL.
 *
 * A certificate is for a host if one of its alternative names of the host's kind matches: an IP
 * address, or a DNS name. A wildcard stands for one whole label.
 *
 * Self-signed certificates often have only a common name, and there are two rules about that:
 *
 * - OpenSSL's: a DNS name may be any common name of a certificate without alternative DNS names.
 * - libcurl's: any host may be the last common name of one without alternative DNS names and
 *   addresses. It also ignores a final dot, and lets a wildcard stand for an underscore.
 *
 * Each accepts certificates that the other and RFC 9525 refuse. So one rule for all requests would
 * either break working publishers, or make others trust more than they do.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_TLS_NAMES_H
#define POSTOFFICE_TARGETS_TLS_NAMES_H

#include <openssl/x509.h>
#include <stdbool.h>

enum tls_names_rule { TLS_NAMES_OPENSSL, TLS_NAMES_LIBCURL };

/* Returns the rule for a request to this URL that has no proxy and no certificates of its own. All
 * other requests have libcurl's. */
enum tls_names_rule tls_names_rule_of(const char *url, const char *host);

/* Verifies the chain as X509_verify_cert() does, and then that it is for the host, which has no
 * final dot. If either fails, the context has the error. */
bool tls_names_verify(X509_STORE_CTX *context, const char *host, enum tls_names_rule rule);

#endif
