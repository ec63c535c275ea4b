/* tls_bytes.h - what OpenSSL reads and writes, in memory instead of a socket.
 *
 *     socket --input--> | OpenSSL | --SSL_read()-->  plain bytes
 *     socket <-output-- |         | <-SSL_write()--- plain bytes
 *
 * Thread: one at a time. */
#ifndef POSTOFFICE_BASE_TLS_BYTES_H
#define POSTOFFICE_BASE_TLS_BYTES_H

#include "base/slice.h"

struct ssl_st; /* OpenSSL's SSL */

struct tls_bytes {
    struct slice input; /* The bytes from the socket that OpenSSL has not read yet, borrowed. */
    /* The bytes for the socket, owned by this struct. Set `output_length` to 0 after sending
     * them. */
    uint8_t *output;
    size_t output_length;
    size_t output_capacity;
};

/* Makes `ssl` read from `bytes` and write to it, for as long as `ssl` lives. */
void tls_bytes_attach(struct tls_bytes *bytes, struct ssl_st *ssl);
void tls_bytes_close(struct tls_bytes *bytes);

#endif
