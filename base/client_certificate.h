/* client_certificate.h - reads and normalises the TLS client certificates and keys that users give
 * as text.
 *
 * Files come with byte order marks, CRLF, text around the blocks, and several blocks in one file.
 * The stored form is PEM with LF: the client's certificate and its chain, or one key in PKCS #8.
 *
 * Parsing a certificate takes 0.3 ms, and lists show thousands. So its subject, expiry and
 * fingerprint are stored before it, in lines that readers of PEM ignore:
 *
 *     CN=shop,O=Example
 *     1800000060000
 *     9f86d081...
 *     -----BEGIN CERTIFICATE-----
 * Thread: any. */
#ifndef POSTOFFICE_BASE_CLIENT_CERTIFICATE_H
#define POSTOFFICE_BASE_CLIENT_CERTIFICATE_H

#include "base/memory.h"

/* What may be shown of a certificate; borrows from its text. */
struct client_certificate {
    struct slice subject; /* The subject, in the form of RFC 2253. */
    uint64_t expires_ms;
    struct slice fingerprint; /* SHA-256, in hexadecimal digits. */
};

/* Reads the certificates in a text, and puts their stored form into *ret_text. Returns NULL, or
 * what is wrong, in words that can follow "is invalid: " and never quote the text. The results are
 * in the arena. */
const char *client_certificate_read(struct slice text, uint64_t now_ms, struct arena *arena,
                                    struct slice *ret_text);
/* Reads the private key in a text, like client_certificate_read(). */
const char *client_key_read(struct slice text, struct arena *arena, struct slice *ret_pem);

/* Returns whether the key belongs to the first certificate. */
bool client_key_fits(struct slice key, struct slice certificate);

/* Returns the lines before the certificates. */
static inline struct slice client_certificate_description(struct slice text)
{
    static const char begin[] = "\n-----BEGIN ";
    const uint8_t *found =
        text.length == 0 ? NULL : memmem(text.data, text.length, begin, sizeof begin - 1);
    return found == NULL ? text : slice_of(text.data, (size_t)(found - text.data) + 1);
}
/* Parses the lines before the certificates. Returns false if there are none. */
bool client_certificate_describe(struct slice text, struct client_certificate *ret);

#endif
