#include "base/client_certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <time.h>

/* ---- Texts in and out ---- */

/* Copies the text without byte order marks: files that were joined have them in the middle, where
 * OpenSSL would overlook the block behind one. */
static BIO *open_text(struct slice text, struct arena *arena)
{
    static const uint8_t mark[] = {0xef, 0xbb, 0xbf};
    uint8_t *copy = arena_take(arena, text.length + 1);
    size_t length = 0;
    for (size_t i = 0; i < text.length;) {
        if (text.length - i >= sizeof mark && memcmp(text.data + i, mark, sizeof mark) == 0)
            i += sizeof mark;
        else
            copy[length++] = text.data[i++];
    }
    return BIO_new_mem_buf(copy, (int)length);
}

static struct slice close_text(BIO *out, struct arena *arena)
{
    char *bytes = NULL;
    long length = BIO_get_mem_data(out, &bytes);
    struct slice kept = arena_copy(arena, slice_of(bytes, (size_t)length));
    BIO_free(out);
    return kept;
}

static bool holds(struct slice text, const char *words)
{
    return text.length > 0 && memmem(text.data, text.length, words, strlen(words)) != NULL;
}

static const char *print(struct arena *arena, const char *format, const char *detail)
{
    char text[256];
    snprintf(text, sizeof text, format, detail);
    return (const char *)arena_copy(arena, slice_text(text)).data;
}

/* Names the first thing that went wrong in OpenSSL, which is the cause. */
static const char *openssl_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return reason != NULL ? reason : "OpenSSL gives no reason";
}

static int refuse_passphrase(char *buffer, int size, int writing, void *context)
{
    (void)buffer;
    (void)size;
    (void)writing;
    *(bool *)context = true;
    return -1;
}

/* ---- Certificates ---- */

static uint64_t expires_ms(const X509 *certificate)
{
    struct tm end;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
        return 0;
    time_t seconds = timegm(&end);
    return seconds > 0 ? (uint64_t)seconds * 1000u : 0;
}

static const char *expiry_fault(const X509 *certificate, uint64_t now_ms, struct arena *arena)
{
    struct tm end;
    char day[32] = "";
    if (expires_ms(certificate) > now_ms)
        return NULL;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
        return "the certificate has an invalid expiry date";
    strftime(day, sizeof day, "%Y-%m-%d %H:%M:%S UTC", &end);
    return print(arena, "the certificate expired on %s", day);
}

/* Asks OpenSSL whether connections may use it: keys can be too short. */
static const char *use_fault(X509 *certificate, struct arena *arena)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
    const char *fault = NULL;
    if (tls == NULL || SSL_CTX_use_certificate(tls, certificate) != 1)
        fault = print(arena, "the certificate cannot be used: %s", openssl_reason());
    SSL_CTX_free(tls);
    return fault;
}

/* Returns the earliest valid end among the certificates of a chain. */
static uint64_t chain_expires_ms(struct slice text, struct arena *arena)
{
    uint64_t earliest = UINT64_MAX;
    X509 *certificate;
    BIO *in = open_text(text, arena);
    while ((certificate = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
        uint64_t end_ms = expires_ms(certificate);
        if (end_ms != 0 && end_ms < earliest)
            earliest = end_ms;
        X509_free(certificate);
    }
    BIO_free(in);
    return earliest;
}

static void describe(BIO *out, const X509 *certificate, uint64_t until_ms)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    X509_NAME_print_ex(out, X509_get_subject_name(certificate), 0,
                       XN_FLAG_RFC2253 & ~(unsigned long)ASN1_STRFLGS_ESC_MSB);
    BIO_printf(out, "\n%llu\n", (unsigned long long)until_ms);
    X509_digest(certificate, EVP_sha256(), digest, &length);
    for (unsigned i = 0; i < length; i++)
        BIO_printf(out, "%02x", digest[i]);
    BIO_puts(out, "\n");
}

const char *client_certificate_read(struct slice text, uint64_t now_ms, struct arena *arena,
                                    struct slice *ret_text)
{
    const char *fault = NULL;
    uint32_t count = 0;
    X509 *certificate;
    uint64_t until_ms = chain_expires_ms(text, arena);
    BIO *in = open_text(text, arena);
    BIO *out = BIO_new(BIO_s_mem());
    ERR_clear_error();
    while (fault == NULL && (certificate = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
        if (count++ == 0) {
            fault = expiry_fault(certificate, now_ms, arena);
            if (fault == NULL)
                fault = use_fault(certificate, arena);
            describe(out, certificate, until_ms);
        }
        PEM_write_bio_X509(out, certificate);
        X509_free(certificate);
    }
    bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    if (fault == NULL && !is_end)
        fault = print(arena, "a certificate cannot be read: %s", openssl_reason());
    else if (fault == NULL && count == 0)
        fault = holds(text, "PRIVATE KEY-----")
                    ? "it holds a private key and no certificate"
                    : "it holds no certificate in PEM (-----BEGIN CERTIFICATE-----)";
    ERR_clear_error();
    BIO_free(in);
    struct slice kept = close_text(out, arena);
    if (fault == NULL)
        *ret_text = kept;
    return fault;
}

static X509 *first_certificate(struct slice pem)
{
    BIO *in = BIO_new_mem_buf(pem.data, (int)pem.length);
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, NULL);
    BIO_free(in);
    ERR_clear_error();
    return certificate;
}

/* Takes a line off the text. */
static struct slice next_line(struct slice *text)
{
    const uint8_t *end = text->length == 0 ? NULL : memchr(text->data, '\n', text->length);
    if (end == NULL)
        return slice_of(NULL, 0);
    struct slice line = slice_of(text->data, (size_t)(end - text->data));
    *text = slice_of(end + 1, text->length - line.length - 1);
    return line;
}

bool client_certificate_describe(struct slice text, struct client_certificate *ret)
{
    struct slice lines = client_certificate_description(text);
    ret->subject = next_line(&lines);
    struct slice digits = next_line(&lines);
    ret->fingerprint = next_line(&lines);
    ret->expires_ms = 0;
    for (size_t i = 0; i < digits.length; i++)
        ret->expires_ms = ret->expires_ms * 10 + (uint64_t)(digits.data[i] - '0');
    return ret->fingerprint.length > 0;
}

/* ---- Keys ---- */

static const char *key_fault(struct slice text, bool wants_passphrase, struct arena *arena)
{
    if (wants_passphrase)
        return "the key is protected by a passphrase; remove it: openssl pkey -in KEY -out "
               "PLAIN_KEY";
    if (holds(text, "OPENSSH PRIVATE KEY-----"))
        return "the key is in the format of OpenSSH; PEM is expected";
    if (holds(text, "PRIVATE KEY-----"))
        return print(arena, "the key cannot be read: %s", openssl_reason());
    return holds(text, "BEGIN CERTIFICATE-----")
               ? "it holds a certificate and no private key"
               : "it holds no private key in PEM (-----BEGIN PRIVATE KEY-----)";
}

const char *client_key_read(struct slice text, struct arena *arena, struct slice *ret_pem)
{
    const char *fault = NULL;
    bool wants_passphrase = false;
    BIO *in = open_text(text, arena);
    ERR_clear_error();
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, refuse_passphrase, &wants_passphrase);
    if (key == NULL) {
        fault = key_fault(text, wants_passphrase, arena);
    } else {
        BIO *out = BIO_new(BIO_s_mem());
        PEM_write_bio_PKCS8PrivateKey(out, key, NULL, NULL, 0, NULL, NULL);
        *ret_pem = close_text(out, arena);
    }
    ERR_clear_error();
    EVP_PKEY_free(key);
    BIO_free(in);
    return fault;
}

bool client_key_fits(struct slice key, struct slice certificate)
{
    bool unused = false;
    BIO *in = BIO_new_mem_buf(key.data, (int)key.length);
    EVP_PKEY *own = PEM_read_bio_PrivateKey(in, NULL, refuse_passphrase, &unused);
    X509 *first = first_certificate(certificate);
    bool fits = own != NULL && first != NULL && X509_check_private_key(first, own) == 1;
    X509_free(first);
    EVP_PKEY_free(own);
    BIO_free(in);
    ERR_clear_error();
    return fits;
}
