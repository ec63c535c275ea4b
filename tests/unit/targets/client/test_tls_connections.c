/* How long a TLS session and a request's credentials are used. The server is the other end of a
 * socket pair, in the same thread, and the clock is simulated. */
#include "src/targets/client/connection.h"
#include "src/targets/client/tls_hosts.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define REQUEST "POST / HTTP/1.1\r\n\r\n"
#define RESPONSE "HTTP/1.1 204 No Content\r\n\r\n"

enum { TURNS_MAX = 100, MINUTE_MS = 60 * 1000 };

static uint64_t now_ms = 1;

uint64_t __wrap_clock_ms(void);
uint64_t __wrap_clock_ms(void)
{
    return now_ms;
}

static struct {
    uv_loop_t loop;
    struct socket_limits limits;
    struct socket_share share;
    struct ca_store *ca_store;
    struct connections *connections;
    struct tls_credentials credentials;
    SSL_CTX *server;
    bool has_ended;
} fixture;

/* ---- Certificates ---- */

static X509 *self_signed(EVP_PKEY *key)
{
    X509 *made = X509_new();
    X509_NAME *name = X509_get_subject_name(made);
    X509_gmtime_adj(X509_getm_notBefore(made), -3600);
    X509_gmtime_adj(X509_getm_notAfter(made), 3600);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const uint8_t *)"shop.test", -1, -1, 0);
    X509_set_issuer_name(made, name);
    X509_set_pubkey(made, key);
    assert_int_not_equal(X509_sign(made, key, EVP_sha256()), 0);
    return made;
}

static struct slice text_of(BIO *out)
{
    char *bytes = NULL;
    long length = BIO_get_mem_data(out, &bytes);
    return slice_of(bytes, (size_t)length);
}

/* Both sides show the same certificate, and trust it. */
static void make_credentials(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = self_signed(key);
    BIO *certificate_pem = BIO_new(BIO_s_mem());
    BIO *key_pem = BIO_new(BIO_s_mem());
    PEM_write_bio_X509(certificate_pem, certificate);
    PEM_write_bio_PrivateKey(key_pem, key, NULL, NULL, 0, NULL, NULL);
    tls_credentials_set(&fixture.credentials, text_of(certificate_pem), text_of(key_pem),
                        text_of(certificate_pem));
    assert_int_equal(SSL_CTX_use_cert_and_key(fixture.server, certificate, key, NULL, 1), 1);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(fixture.server), certificate);
    BIO_free(certificate_pem);
    BIO_free(key_pem);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static int set_up(void **state)
{
    (void)state;
    assert_int_equal(uv_loop_init(&fixture.loop), 0);
    socket_limits_init(&fixture.limits, 16, UINT32_MAX);
    socket_share_init(&fixture.share, &fixture.limits);
    fixture.ca_store = ca_store_new(NULL);
    fixture.connections =
        connections_new(&fixture.loop, 16, 1 << 20, &fixture.share, fixture.ca_store);
    fixture.server = SSL_CTX_new(TLS_server_method());
    make_credentials();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    connections_close(fixture.connections);
    uv_run(&fixture.loop, UV_RUN_DEFAULT);
    ca_store_free(fixture.ca_store);
    tls_credentials_close(&fixture.credentials);
    SSL_CTX_free(fixture.server);
    return uv_loop_close(&fixture.loop);
}

/* ---- Requests ---- */

static bool allows(struct carried *carried)
{
    (void)carried;
    return true;
}

static void on_end(struct carried *carried, enum request_end code)
{
    (void)carried;
    assert_int_equal(code, REQUEST_COMPLETE);
    fixture.has_ended = true;
}

static size_t skip_part(char *bytes, size_t size, size_t count, void *context)
{
    (void)bytes;
    (void)context;
    return size * count;
}

/* Lets the client and then the server go on. Returns the result of the server's SSL_read(). */
static int take_turns(SSL *server)
{
    char bytes[sizeof REQUEST];
    uv_run(&fixture.loop, UV_RUN_NOWAIT);
    return SSL_read(server, bytes, sizeof bytes);
}

/* Sends a request over a new connection, which then is idle. Returns the server's end of it. */
static SSL *post(void)
{
    static const struct endpoint endpoint = {.host = "shop.test", .port = 443};
    static const struct carried_port port = {.allows = allows, .ended = on_end};
    const struct connection_goal goal = {
        .endpoint = &endpoint, .secure = true, .credentials = &fixture.credentials};
    char error[CONNECTION_ERROR_SIZE];
    struct carried carried = {.port = &port,
                              .answer_port = {.header = skip_part, .body = skip_part},
                              .head = slice_text(REQUEST),
                              .silence_ms = MINUTE_MS,
                              .idle_ms_max = MINUTE_MS,
                              .resumes = true,
                              .error = error};
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    SSL *server = SSL_new(fixture.server);
    BIO *socket = BIO_new_socket(ends[1], BIO_CLOSE);
    SSL_set_bio(server, socket, socket);
    SSL_set_accept_state(server);
    fixture.has_ended = false;
    assert_true(connections_add(fixture.connections, ends[0], &goal, &carried));
    for (int turn = 0; !fixture.has_ended; turn++) {
        assert_true(turn < TURNS_MAX);
        if (take_turns(server) > 0)
            assert_int_equal(SSL_write(server, RESPONSE, strlen(RESPONSE)), strlen(RESPONSE));
    }
    assert_true(carried.kept_descriptor >= 0);
    carried_free(&carried);
    return server;
}

/* ---- Tests ---- */

/* Each resumed handshake gives a new session, but does not verify the certificate. */
static void test_resuming_does_not_postpone_the_next_full_handshake(void **state)
{
    struct tls_credentials both = fixture.credentials;
    (void)state;
    fixture.credentials = (struct tls_credentials){0};
    tls_credentials_set(&fixture.credentials, (struct slice){0}, (struct slice){0},
                        both.authorities);
    tls_credentials_close(&both);
    for (int i = 0; i < 9; i++) {
        SSL *server = post();
        assert_int_equal(SSL_session_reused(server), i % 4 != 0);
        connections_close_idle(fixture.connections);
        SSL_free(server);
        now_ms += TLS_SESSION_MS / 4;
    }
}

/* The server would not see the certificate's chain. */
static void test_no_session_is_resumed_with_a_client_certificate(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        SSL *server = post();
        assert_false(SSL_session_reused(server));
        connections_close_idle(fixture.connections);
        SSL_free(server);
    }
}

/* The credentials belong to the request, so by now they may be freed, or those of another one. */
static void test_an_idle_connection_shows_no_certificate_and_closes(void **state)
{
    SSL *server = post();
    int error = SSL_ERROR_WANT_READ;
    (void)state;
    SSL_set_verify(server, SSL_VERIFY_PEER, NULL);
    assert_int_equal(SSL_verify_client_post_handshake(server), 1);
    assert_int_equal(SSL_do_handshake(server), 1);
    for (int turn = 0; turn < TURNS_MAX && error == SSL_ERROR_WANT_READ; turn++)
        error = SSL_get_error(server, take_turns(server));
    assert_null(SSL_get0_peer_certificate(server));
    assert_int_not_equal(error, SSL_ERROR_WANT_READ);
    SSL_free(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_resuming_does_not_postpone_the_next_full_handshake,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_session_is_resumed_with_a_client_certificate,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_idle_connection_shows_no_certificate_and_closes,
                                        set_up, tear_down),
    };
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
