/* tls_names.h - whether a server's certificate is for the host of a URL.
 *
 * A certificate is for a host if one of its alternative names of the host's kind matches: an IP
 * address, or a DNS name. A wildcard stands for one whole label, and a final dot is ignored.
 *
 * Self-signed certificates often have only a common name, so that counts too:
 *
 * - for a DNS name, any common name of a certificate without alternative DNS names;
 * - for an IP address, the last common name of one without alternative DNS names and addresses.
 *
 * OpenSSL and libcurl each accept a part of these. This rule is their union, for both clients.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_TLS_NAMES_H
#define POSTOFFICE_TARGETS_TLS_NAMES_H

#include <openssl/x509.h>
#include <stdbool.h>

/* Notes the host in the parameters of a connection, or of the context that it is made from. The host
 * is an IPv4 address or a name without a final dot. Returns false if there is no memory. */
bool tls_names_expect(X509_VERIFY_PARAM *parameters, const char *host);

/* Verifies the chain as X509_verify_cert() does, and then that it is for the expected host. It suits
 * SSL_CTX_set_cert_verify_callback(). Returns 1 if both hold; otherwise the context has the error. */
int tls_names_verify(X509_STORE_CTX *context, void *unused);

/* Writes the text for the error X509_V_ERR_HOSTNAME_MISMATCH. */
void tls_names_explain(const char *host, char *to, size_t size);

#endif
