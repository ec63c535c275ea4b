/* curl_sessions.h - keeps libcurl from resuming a TLS session for longer than tls_hosts.h would, or
 * after the authorities have changed.
 *
 * libcurl's cache cannot be emptied. So each session carries a stamp as its "session id context",
 * which OpenSSL never sends, and an outdated one is dropped when its handshake begins.
 * Thread: that of its loop. */
#ifndef POSTOFFICE_TARGETS_CURL_SESSIONS_H
#define POSTOFFICE_TARGETS_CURL_SESSIONS_H

#include <openssl/types.h>
#include <stdint.h>

/* Prepares the context that libcurl has made for a connection. `generation` is of its authorities. */
void curl_sessions_limit(SSL_CTX *context, uint32_t generation);

#endif
