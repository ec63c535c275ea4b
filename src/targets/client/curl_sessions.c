#include "curl_sessions.h"

#include "base/clock.h"
#include "tls_hosts.h"

#include <openssl/ssl.h>

struct stamp {
    uint64_t generation;
    uint64_t verified_ms;
};

static bool read_stamp(const SSL_SESSION *session, struct stamp *ret_stamp)
{
    unsigned size = 0;
    const uint8_t *bytes = session == NULL ? NULL : SSL_SESSION_get0_id_context(session, &size);
    if (bytes == NULL || size != sizeof *ret_stamp)
        return false;
    memcpy(ret_stamp, bytes, size);
    return true;
}

/* This is the only callback between libcurl's choice of a session and the ClientHello. */
static void on_state(const SSL *watched, int where, int result)
{
    (void)result;
    if (where != SSL_CB_HANDSHAKE_START || SSL_get_state(watched) != TLS_ST_BEFORE)
        return;
    SSL *tls = (SSL *)(uintptr_t)watched;
    struct stamp offered;
    struct stamp stamp = {.generation = (uintptr_t)SSL_CTX_get_app_data(SSL_get_SSL_CTX(tls)),
                          .verified_ms = clock_ms()};
    if (read_stamp(SSL_get_session(tls), &offered) && offered.generation == stamp.generation &&
        stamp.verified_ms < offered.verified_ms + TLS_SESSION_MS)
        stamp = offered;
    else
        SSL_set_session(tls, NULL);
    SSL_set_session_id_context(tls, (const uint8_t *)&stamp, sizeof stamp);
}

void curl_sessions_limit(SSL_CTX *context, uint32_t generation)
{
    SSL_CTX_set_app_data(context, (void *)(uintptr_t)generation);
    SSL_CTX_set_info_callback(context, on_state);
}
