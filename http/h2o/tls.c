#include "http/h2o/tls.h"

#include "base/certificate.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

/* A client that offers no known protocol gets HTTP/1.1, like one that offers none. */
static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_length,
                           const unsigned char *in, unsigned in_length, void *ending)
{
    const char *offered = ending == NULL                       ? "\10http/1.1"
                          : atomic_load((atomic_bool *)ending) ? "\10http/1.1\2h2"
                                                               : "\2h2\10http/1.1";
    (void)ssl;
    bool found =
        SSL_select_next_proto((unsigned char **)out, out_length, (const unsigned char *)offered,
                              (unsigned)strlen(offered), in, in_length) == OPENSSL_NPN_NEGOTIATED;
    return found ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

void tls_offer_protocols(struct ssl_ctx_st *context, bool http2, atomic_bool *ending)
{
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, http2 ? (void *)ending : NULL);
}

int tls_load(const char *certificate_file, const char *key_file, struct ssl_ctx_st **ret_context,
             struct error *error)
{
    ERR_clear_error();
    SSL_CTX *tls = SSL_CTX_new(TLS_server_method());
    if (tls == NULL)
        return certificate_error(error, "begin with", certificate_file);
    SSL_CTX_set_min_proto_version(tls, TLS1_2_VERSION);
    /* Renegotiations would cost the server much and the client little. */
    SSL_CTX_set_options(tls, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    /* Idle connections need no buffers. */
    SSL_CTX_set_mode(tls, SSL_MODE_RELEASE_BUFFERS);
    int rc = certificate_use(tls, certificate_file, key_file, error);
    if (rc == 0)
        *ret_context = tls;
    else
        SSL_CTX_free(tls);
    return rc;
}

struct ssl_ctx_st *tls_share(struct ssl_ctx_st *context)
{
    if (context != NULL)
        SSL_CTX_up_ref(context);
    return context;
}

void tls_free(struct ssl_ctx_st *context)
{
    SSL_CTX_free(context);
}
