#include "stranger.h"

#include "raft/net/encryption.h"
#include "station.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* The TLS that has followed a socket's handshake, by descriptor; NULL: none. */
static struct secure *keyed[4096];

static int as_new(int fd)
{
    assert_in_range(fd, 0, sizeof keyed / sizeof *keyed - 1);
    secure_free(keyed[fd]);
    keyed[fd] = NULL;
    return fd;
}

static struct sockaddr_in on_loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET,
        .sin_port = htons(port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
}

int stranger_dial(uint16_t port)
{
    struct sockaddr_in address = on_loopback(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return as_new(fd);
}

int stranger_listen(uint16_t *ret_port)
{
    struct sockaddr_in address = on_loopback(0);
    socklen_t length = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, length), 0);
    assert_int_equal(listen(fd, 16), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &length), 0);
    *ret_port = ntohs(address.sin_port);
    return fd;
}

void stranger_send(int fd, const void *bytes, size_t length)
{
    if (keyed[fd] != NULL) {
        assert_int_equal(secure_write(keyed[fd], slice_of(bytes, length), &(struct error){0}), 0);
        struct slice encrypted = secure_output(keyed[fd]);
        bytes = encrypted.data;
        length = encrypted.length;
    }
    ssize_t sent = length == 0 ? 0 : send(fd, bytes, length, MSG_NOSIGNAL);
    assert_true(sent == (ssize_t)length || sent < 0);
}

size_t stranger_read(int fd, size_t length)
{
    static char bytes[65536];
    size_t sum = 0;
    while (sum < length) {
        size_t most = length - sum < sizeof bytes ? length - sum : sizeof bytes;
        ssize_t got = read(fd, bytes, most);
        if (got <= 0)
            break;
        sum += (size_t)got;
    }
    return sum;
}

bool stranger_is_cut(void *context)
{
    const int *fd = context;
    char bytes[4096];
    ssize_t got;
    do
        got = recv(*fd, bytes, sizeof bytes, MSG_DONTWAIT);
    while (got > 0);
    return got == 0 || (errno != EAGAIN && errno != EINTR);
}

void stranger_run_until_cut(uv_loop_t *loop, int fd)
{
    station_run_until(loop, stranger_is_cut, &fd);
}

/* --- The handshake ------------------------------------------------------ */

struct shaking {
    int fd;
    struct secure *secure; /* NULL: plain. */
    struct handshake handshake;
};

static bool has_come(void *context)
{
    struct shaking *shaking = context;
    int fd = accept(shaking->fd, NULL, NULL);
    if (fd < 0)
        return false;
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    shaking->fd = as_new(fd);
    return true;
}

static void say(struct shaking *shaking, struct slice bytes)
{
    struct error error = {0};
    if (shaking->secure != NULL) {
        assert_int_equal(secure_write(shaking->secure, bytes, &error), 0);
        bytes = secure_output(shaking->secure);
    }
    if (bytes.length > 0)
        stranger_send(shaking->fd, bytes.data, bytes.length);
}

static void hear(struct shaking *shaking, const uint8_t *bytes, size_t length)
{
    struct error error = {0};
    size_t used = 0;
    if (length == 0)
        return;
    assert_int_equal(handshake_receive(&shaking->handshake, slice_of(bytes, length), &used, &error),
                     0);
    assert_int_equal(used, length);
}

static void hear_sealed(struct shaking *shaking, struct slice bytes)
{
    uint8_t plain[HANDSHAKE_PROOF];
    struct error error = {0};
    size_t length;
    secure_feed(shaking->secure, bytes);
    do {
        assert_int_equal(secure_read(shaking->secure, plain, sizeof plain, &length, &error), 0);
        hear(shaking, plain, length);
    } while (length > 0);
}

static bool has_shaken(void *context)
{
    struct shaking *shaking = context;
    uint8_t bytes[HANDSHAKE_PROOF];
    say(shaking, handshake_output(&shaking->handshake));
    if (handshake_done(&shaking->handshake))
        return true;
    ssize_t got = read(shaking->fd, bytes, sizeof bytes);
    if (got > 0 && shaking->secure != NULL)
        hear_sealed(shaking, slice_of(bytes, (size_t)got));
    else if (got > 0)
        hear(shaking, bytes, (size_t)got);
    return false;
}

static bool is_established(void *context)
{
    const struct shaking *shaking = context;
    uint8_t bytes[4096];
    bool is_done;
    ssize_t got = read(shaking->fd, bytes, sizeof bytes);
    secure_feed(keyed[shaking->fd], slice_of(bytes, got > 0 ? (size_t)got : 0));
    assert_int_equal(secure_establish(keyed[shaking->fd], &is_done, &(struct error){0}), 0);
    stranger_send(shaking->fd, NULL, 0);
    return is_done;
}

int stranger_shake(uv_loop_t *loop, int fd, const struct handshake_options *options,
                   struct ssl_ctx_st *credentials)
{
    struct shaking shaking = {.fd = fd};
    struct error error = {0};
    assert_int_equal(handshake_init(&shaking.handshake, options, &error), 0);
    if (options->role == HANDSHAKE_LISTENER)
        station_run_until(loop, has_come, &shaking);
    if (credentials != NULL)
        shaking.secure =
            secure_new(credentials, options->role == HANDSHAKE_DIALER ? "127.0.0.1" : NULL);
    station_run_until(loop, has_shaken, &shaking);
    if (credentials == NULL && (keyed[shaking.fd] = encryption_begin(&shaking.handshake)) != NULL) {
        station_run_until(loop, is_established, &shaking);
        uv_run(loop, UV_RUN_NOWAIT); /* The other side reads the last message. */
    }
    secure_free(shaking.secure);
    return shaking.fd;
}
