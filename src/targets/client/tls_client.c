#include "tls_client.h"

#include "base/bounds.h"
#include "base/memory.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

/* The last session with a target. */
struct kept_session {
    struct endpoint endpoint;
    SSL_SESSION *session; /* NULL: none. */
};

struct tls_client {
    SSL_CTX *context;
    struct ca_store *store;
    X509_STORE *authorities; /* Of the context. */
    struct kept_session *sessions[BOUND_TLS_SESSIONS];
};

/* ---- Sessions ---- */

static struct kept_session **place_of(struct tls_client *client, const struct endpoint *endpoint)
{
    uint64_t hash = XXH3_64bits_withSeed(endpoint->host, strlen(endpoint->host), endpoint->port);
    return &client->sessions[hash % BOUND_TLS_SESSIONS];
}

static bool is_of(const struct kept_session *kept, const struct endpoint *endpoint)
{
    return kept != NULL && kept->endpoint.port == endpoint->port &&
           endpoint_same_host(&kept->endpoint, endpoint);
}

static void forget(struct kept_session **place)
{
    if (*place != NULL)
        SSL_SESSION_free((*place)->session);
    free(*place);
    *place = NULL;
}

/* Called when the server gives a session, which may be after the first response. Returns 1 to keep
 * the reference. */
static int keep_session(SSL *tls, SSL_SESSION *session)
{
    struct tls_client *client = SSL_CTX_get_app_data(SSL_get_SSL_CTX(tls));
    const struct endpoint *endpoint = SSL_get_app_data(tls);
    struct kept_session **place = place_of(client, endpoint);
    if (!is_of(*place, endpoint)) {
        forget(place);
        *place = memory_new_zeroed(1, sizeof **place);
        (*place)->endpoint = *endpoint;
    }
    SSL_SESSION_free((*place)->session);
    (*place)->session = session;
    return 1;
}

/* ---- Connections ---- */

/* A resumed session is not verified again, so none outlives the authorities that it was verified
 * with. */
static bool use_authorities(struct tls_client *client)
{
    X509_STORE *authorities = ca_store_authorities(client->store);
    if (authorities == NULL)
        return false;
    if (authorities == client->authorities)
        return true;
    SSL_CTX_set1_cert_store(client->context, authorities);
    client->authorities = authorities;
    for (size_t i = 0; i < BOUND_TLS_SESSIONS; i++)
        forget(&client->sessions[i]);
    return true;
}

/* Sets the name that the certificate must have. */
static bool set_name(SSL *tls, const char *host)
{
    struct in_addr literal;
    if (inet_pton(AF_INET, host, &literal) == 1)
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host) == 1;
    SSL_set_hostflags(tls, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return SSL_set_tlsext_host_name(tls, host) == 1 && SSL_set1_host(tls, host) == 1;
}

SSL *tls_client_connect(struct tls_client *client, int descriptor, const struct endpoint *endpoint,
                        bool *resumes)
{
    if (client->context == NULL || !use_authorities(client))
        return NULL;
    SSL *tls = SSL_new(client->context);
    if (tls == NULL)
        return NULL;
    SSL_set_app_data(tls, (void *)(uintptr_t)endpoint);
    if (!set_name(tls, endpoint->host) || SSL_set_fd(tls, descriptor) != 1) {
        SSL_free(tls);
        return NULL;
    }
    const struct kept_session *kept = *place_of(client, endpoint);
    *resumes = *resumes && is_of(kept, endpoint);
    if (*resumes)
        SSL_set_session(tls, kept->session);
    SSL_set_connect_state(tls);
    return tls;
}

void tls_client_explain(const SSL *tls, const struct endpoint *endpoint, char *to, size_t size)
{
    int saved = errno;
    unsigned long error = ERR_peek_error();
    long verified = SSL_get_verify_result(tls);
    if (verified == X509_V_ERR_HOSTNAME_MISMATCH || verified == X509_V_ERR_IP_ADDRESS_MISMATCH)
        snprintf(to, size,
                 "SSL: no alternative certificate subject name matches target host name '%.120s'",
                 endpoint->host);
    else if (verified != X509_V_OK)
        snprintf(to, size, "SSL certificate problem: %s", X509_verify_cert_error_string(verified));
    else if (error != 0)
        ERR_error_string_n(error, to, size);
    else
        snprintf(to, size, "the connection broke in the TLS handshake: %s",
                 saved != 0 ? strerror(saved) : "the target closed it");
}

/* ---- Life ---- */

struct tls_client *tls_client_new(struct ca_store *store)
{
    static const unsigned char protocols[] = "\x08http/1.1";
    struct tls_client *client = memory_new_zeroed(1, sizeof *client);
    client->store = store;
    client->context = SSL_CTX_new(TLS_client_method());
    if (client->context == NULL)
        return client; /* Each handshake fails. */
    SSL_CTX_set_app_data(client->context, client);
    SSL_CTX_set_verify(client->context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_alpn_protos(client->context, protocols, sizeof protocols - 1);
    SSL_CTX_set_mode(client->context, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                          SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                          SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(client->context, 1); /* Head and body in one read. */
    /* Many servers just close the connection. Responses tell their length, or it does not matter;
     * and the session stays good. */
    SSL_CTX_set_options(client->context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_session_cache_mode(client->context,
                                   SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(client->context, keep_session);
    return client;
}

void tls_client_free(struct tls_client *client)
{
    if (client == NULL)
        return;
    for (size_t i = 0; i < BOUND_TLS_SESSIONS; i++)
        forget(&client->sessions[i]);
    SSL_CTX_free(client->context);
    free(client);
}
