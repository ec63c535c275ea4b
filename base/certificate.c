#include "base/certificate.h"

#include "base/pipe_copy.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* A key with a passphrase would make OpenSSL ask for it on the terminal. */
static int no_passphrase(char *buffer, int size, int writing, void *context)
{
    (void)buffer;
    (void)size;
    (void)writing;
    (void)context;
    return 0;
}

int certificate_error(struct error *error, const char *doing, const char *file)
{
    unsigned long code = ERR_get_error();
    const char *reason =
        ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
    ERR_clear_error();
    return error_set(error, ERR_INVALID, "%s %s: %s", doing, file,
                     reason == NULL ? "it is not usable" : reason);
}

int certificate_use(struct ssl_ctx_st *tls, const char *certificate_file, const char *key_file,
                    struct error *error)
{
    ERR_clear_error();
    SSL_CTX_set_default_passwd_cb(tls, no_passphrase);
    const char *source = pipe_copy_renew(certificate_file, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "read the certificate in %s", certificate_file);
    if (SSL_CTX_use_certificate_chain_file(tls, source) != 1)
        return certificate_error(error, "read the certificate in", certificate_file);
    source = pipe_copy_renew_single(key_file, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "read the key in %s", key_file);
    if (SSL_CTX_use_PrivateKey_file(tls, source, SSL_FILETYPE_PEM) != 1)
        return certificate_error(error, "read the key in", key_file);
    if (SSL_CTX_check_private_key(tls) != 1)
        return certificate_error(error, "fit the certificate to the key in", key_file);
    return 0;
}

int certificate_trust(struct x509_store_st *store, const char *file, struct error *error)
{
    ERR_clear_error();
    const char *source = pipe_copy_renew(file, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "read the CA certificates in %s", file);
    if (X509_STORE_load_file(store, source) != 1)
        return certificate_error(error, "read the CA certificates in", file);
    return 0;
}

static uint64_t end_of(const X509 *certificate)
{
    struct tm end = {0};
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? (uint64_t)timegm(&end) : 0;
}

uint64_t certificate_expires_s(const struct ssl_ctx_st *tls)
{
    X509 *own = tls == NULL ? NULL : SSL_CTX_get0_certificate(tls);
    STACK_OF(X509) *sent = NULL;
    if (own == NULL)
        return 0;
    uint64_t earliest = end_of(own);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    SSL_CTX_get0_chain_certs((SSL_CTX *)tls, &sent);
    /* The chain is built as far as it is known, also if it is not valid. */
    if (check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(tls), own, sent) == 1) {
        (void)X509_verify_cert(check);
        STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
        for (int i = 0; i < sk_X509_num(chain); i++) {
            uint64_t end = end_of(sk_X509_value(chain, i));
            earliest = end != 0 && end < earliest ? end : earliest;
        }
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return earliest;
}

const char *certificate_authorities_file(const char *usual)
{
    static const char *const others[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, Red Hat */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    };
    if (usual == NULL || access(usual, R_OK) == 0)
        return usual;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (access(others[i], R_OK) == 0)
            return others[i];
    }
    return usual;
}
