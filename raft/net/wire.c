#include "raft/net/wire.h"

#include "base/endpoint.h"
#include "base/ip_address.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

/* Bytes read and written at once: a few records. */
enum { TLS_CHUNK_BYTES = 4 * SECURE_RECORD };

struct wire_tls {
    struct secure *secure;
    uint8_t input[TLS_CHUNK_BYTES];
};

static int file_of(const struct wire *wire)
{
    return wire->file - 1;
}

/* ---- Connecting ---- */

static int set_up(int file, struct error *error)
{
    const struct timeval silence = {.tv_sec = WIRE_SILENCE_S};
    const int on = 1;
    int flags = fcntl(file, F_GETFL);
    if (flags < 0 || fcntl(file, F_SETFL, flags & ~O_NONBLOCK) != 0 ||
        setsockopt(file, SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof silence) != 0 ||
        setsockopt(file, SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof silence) != 0 ||
        setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
        return error_system(error, errno, "set up a connection");
    return 0;
}

int wire_adopt(int file, struct wire *ret, struct error *error)
{
    int rc = set_up(file, error);
    if (rc != 0) {
        close(file);
        return rc;
    }
    *ret = (struct wire){.file = file + 1};
    return 0;
}

/* Waits until a non-blocking socket is connected. Returns 0 or an errno. */
static int wait_connected(int file, uint32_t timeout_ms)
{
    struct pollfd poll_file = {.fd = file, .events = POLLOUT};
    int number = 0;
    socklen_t size = sizeof number;
    int found = poll(&poll_file, 1, (int)timeout_ms);
    if (found == 0)
        return ETIMEDOUT;
    if (found < 0 || getsockopt(file, SOL_SOCKET, SO_ERROR, &number, &size) != 0)
        return errno;
    return number;
}

/* Returns a socket, or -1 with an errno in *ret_number. */
static int connect_to(const struct addrinfo *address, uint32_t timeout_ms, int *ret_number)
{
    int file = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (file < 0) {
        *ret_number = errno;
        return -1;
    }
    *ret_number = connect(file, address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
    if (*ret_number == EINPROGRESS)
        *ret_number = wait_connected(file, timeout_ms);
    if (*ret_number == 0)
        return file;
    close(file);
    return -1;
}

int wire_dial(const char *address, uint32_t timeout_ms, struct wire *ret, struct error *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    struct endpoint endpoint;
    char port[ENDPOINT_PORT];
    int number = 0;
    int file = -1;
    int rc = endpoint_parse(address, &endpoint, error);
    if (rc != 0)
        return rc;
    rc = getaddrinfo(endpoint.host, endpoint_port(&endpoint, port), &hints, &found);
    if (rc != 0)
        return error_set(error, ERR_UNAVAILABLE, "look up %.100s: %s", endpoint.host,
                         gai_strerror(rc));
    for (const struct addrinfo *one = found; one != NULL && file < 0; one = one->ai_next)
        file = connect_to(one, timeout_ms, &number);
    freeaddrinfo(found);
    if (file >= 0)
        return wire_adopt(file, ret, error);
    error_system(error, number, "connect to %.100s", address);
    return error->code = ERR_UNAVAILABLE;
}

void wire_interrupt(const struct wire *wire)
{
    if (wire->file > 0)
        shutdown(file_of(wire), SHUT_RDWR);
}

void wire_close(struct wire *wire)
{
    if (wire->file > 0)
        close(file_of(wire));
    if (wire->tls != NULL)
        secure_free(wire->tls->secure);
    free(wire->tls);
    *wire = (struct wire){0};
}

bool wire_is_open(const struct wire *wire)
{
    struct pollfd polled = {.fd = file_of(wire), .events = POLLRDHUP};
    return poll(&polled, 1, 0) == 0;
}

/* ---- Reading and writing ---- */

static int failed(struct error *error, const char *what)
{
    if (errno == EAGAIN || errno == EWOULDBLOCK)
        return error_set(error, ERR_UNAVAILABLE, "%s: the other side made no progress for %d s",
                         what, WIRE_SILENCE_S);
    return error_system(error, errno, "%s", what);
}

static int write_plain(const struct wire *wire, struct slice bytes, struct error *error)
{
    while (bytes.length > 0) {
        ssize_t length = send(file_of(wire), bytes.data, bytes.length, MSG_NOSIGNAL);
        if (length < 0 && errno == EINTR)
            continue;
        /* The kernel wakes a writer only when a third of its buffer is free, which takes long on a
         * thin line. Any room shows progress. */
        if (length < 0 && errno == EAGAIN)
            length = send(file_of(wire), bytes.data, bytes.length, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (length < 0)
            return failed(error, "write to the other node");
        bytes = slice_of(bytes.data + length, bytes.length - (size_t)length);
    }
    return 0;
}

static int read_plain(const struct wire *wire, void *bytes, size_t size, size_t *ret_length,
                      struct error *error)
{
    ssize_t length;
    do {
        length = recv(file_of(wire), bytes, size, 0);
    } while (length < 0 && errno == EINTR);
    if (length < 0)
        return failed(error, "read from the other node");
    *ret_length = (size_t)length;
    return 0;
}

/* ---- With TLS ---- */

void wire_continue(struct wire *wire, struct secure *secure)
{
    wire->tls = memory_new(sizeof *wire->tls);
    wire->tls->secure = secure;
}

void wire_secure(struct wire *wire, struct ssl_ctx_st *credentials, const char *host)
{
    wire_continue(wire, secure_new(credentials, host));
}

int wire_establish(struct wire *wire, struct error *error)
{
    struct wire_tls *tls = wire->tls;
    for (;;) {
        bool is_done;
        size_t length = 0;
        int rc = secure_establish(tls->secure, &is_done, error);
        if (rc == 0)
            rc = write_plain(wire, secure_output(tls->secure), error);
        if (rc != 0 || is_done)
            return rc;
        rc = read_plain(wire, tls->input, sizeof tls->input, &length, error);
        if (rc == 0 && length == 0)
            rc = error_set(error, ERR_UNAVAILABLE, "the other node has closed the connection");
        if (rc != 0)
            return rc;
        secure_feed(tls->secure, slice_of(tls->input, length));
    }
}

static int write_encrypted(const struct wire *wire, struct slice bytes, struct error *error)
{
    struct secure *secure = wire->tls->secure;
    int rc = 0;
    while (rc == 0 && bytes.length > 0) {
        size_t some = bytes.length < TLS_CHUNK_BYTES ? bytes.length : TLS_CHUNK_BYTES;
        rc = secure_write(secure, slice_of(bytes.data, some), error);
        if (rc == 0)
            rc = write_plain(wire, secure_output(secure), error);
        bytes = slice_of(bytes.data + some, bytes.length - some);
    }
    return rc;
}

/* Sends TLS's own messages between the reads. */
static int read_encrypted(const struct wire *wire, void *bytes, size_t size, size_t *ret_length,
                          struct error *error)
{
    struct wire_tls *tls = wire->tls;
    struct error write_error = {0};
    size_t length = 1;
    int rc;
    while ((rc = secure_read(tls->secure, bytes, size, ret_length, error)) == 0 &&
           *ret_length == 0 && length > 0) {
        rc = write_plain(wire, secure_output(tls->secure), error);
        if (rc == 0)
            rc = read_plain(wire, tls->input, sizeof tls->input, &length, error);
        if (rc != 0)
            return rc;
        secure_feed(tls->secure, slice_of(tls->input, length));
    }
    if (rc != 0)
        (void)write_plain(wire, secure_output(tls->secure), &write_error);
    return rc;
}

/* ---- Both ---- */

int wire_write(struct wire *wire, struct slice bytes, struct error *error)
{
    return wire->tls != NULL ? write_encrypted(wire, bytes, error)
                             : write_plain(wire, bytes, error);
}

int wire_read_some(struct wire *wire, void *bytes, size_t size, size_t *ret_length,
                   struct error *error)
{
    return wire->tls != NULL ? read_encrypted(wire, bytes, size, ret_length, error)
                             : read_plain(wire, bytes, size, ret_length, error);
}

int wire_read(struct wire *wire, void *bytes, size_t length, struct error *error)
{
    size_t done = 0;
    while (done < length) {
        size_t some = 0;
        int rc = wire_read_some(wire, (char *)bytes + done, length - done, &some, error);
        if (rc == 0 && some == 0)
            rc = error_set(error, ERR_UNAVAILABLE, "the other node has closed the connection");
        if (rc != 0)
            return rc;
        done += some;
    }
    return 0;
}
