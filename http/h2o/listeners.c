#include "http/h2o/listeners.h"

#include "base/endpoint.h"
#include "base/memory.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    LISTEN_BACKLOG = 1024,
    ADDRESSES_MAX = 8,    /* One name may have so many addresses. */
    ACCEPTS_A_TURN = 128, /* The loop has other work, too. */
};

struct listener {
    uv_poll_t poll; /* It comes first, because its callbacks cast it. */
    int fd;
    struct listeners *listeners;
    LIST_ENTRY(listener) link;
};

/* Resolves the address once, at the start. A name may have several addresses: localhost usually has
 * one for IPv4 and one for IPv6. The caller frees *ret_found. */
static int resolve(const char *address, struct addrinfo **ret_found, struct error *error)
{
    struct endpoint endpoint;
    char port[ENDPOINT_PORT];
    int rc = endpoint_parse(address, &endpoint, error);
    if (rc != 0)
        return error_wrap(error, rc, "listen on %s", address);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    int status = getaddrinfo(endpoint.host, endpoint_port(&endpoint, port), &hints, ret_found);
    if (status != 0)
        return error_set(error, ERR_INVALID, "listen on %s: %s", address, gai_strerror(status));
    return 0;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct listener *listener = (struct listener *)poll;
    struct listeners *listeners = listener->listeners;
    (void)status;
    (void)events;
    for (int i = 0; i < ACCEPTS_A_TURN; i++) {
        /* Once a client has reset its connection, the socket no longer tells its address. */
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;
        struct ip_address peer = {0};
        int fd =
            accept4(listener->fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        bool lacks =
            fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM);
        if (lacks)
            uv_poll_stop(poll);
        if (fd >= 0)
            ip_address_of_socket((struct sockaddr *)&from, &peer, NULL);
        if (fd >= 0 || lacks)
            listeners->accepted(listeners->context, fd, peer);
        if (fd < 0)
            return;
    }
}

void listeners_resume(struct listeners *listeners)
{
    struct listener *listener;
    LIST_FOREACH(listener, &listeners->all, link)
    if (!uv_is_active((uv_handle_t *)&listener->poll))
        uv_poll_start(&listener->poll, UV_READABLE, on_readable);
}

static uint16_t bound_port(int fd)
{
    struct sockaddr_in6 name = {0};
    socklen_t length = sizeof name;
    getsockname(fd, (struct sockaddr *)&name, &length);
    /* The port is at the same place for both families. */
    return ntohs(name.sin6_port);
}

static void set_port(struct sockaddr *name, uint16_t port)
{
    if (name->sa_family == AF_INET6)
        ((struct sockaddr_in6 *)name)->sin6_port = htons(port);
    else
        ((struct sockaddr_in *)name)->sin_port = htons(port);
}

/* Returns the descriptor, or -1 with errno. */
static int open_socket(const struct sockaddr *address, socklen_t length)
{
    int on = 1, off = 0;
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address->sa_family == AF_INET6) /* [::] accepts IPv4 clients, too. */
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (bind(fd, address, length) == 0 && listen(fd, LISTEN_BACKLOG) == 0)
        return fd;
    int cause = errno;
    close(fd);
    errno = cause;
    return -1;
}

static int listener_open(struct listeners *listeners, const char *address,
                         const struct addrinfo *name, uint16_t *ret_port, struct error *error)
{
    struct sockaddr_storage other;
    int fd = open_socket(name->ai_addr, name->ai_addrlen);
    if (fd < 0 && errno == EAFNOSUPPORT && endpoint_any_ipv4(name->ai_addr, &other))
        fd = open_socket((struct sockaddr *)&other, sizeof(struct sockaddr_in));
    if (fd < 0) {
        int cause = errno;
        bool absent = cause == EADDRNOTAVAIL || cause == EAFNOSUPPORT;
        return error_set(error, absent ? ERR_UNAVAILABLE : ERR_IO, "listen on %s: %s", address,
                         uv_strerror(-cause));
    }
    struct listener *listener = memory_new_zeroed(1, sizeof *listener);
    listener->fd = fd;
    listener->listeners = listeners;
    LIST_INSERT_HEAD(&listeners->all, listener, link);
    uv_poll_init(listeners->loop, &listener->poll, fd);
    uv_poll_start(&listener->poll, UV_READABLE, on_readable);
    *ret_port = bound_port(fd);
    return 0;
}

static bool is_repeated(const struct addrinfo *first, const struct addrinfo *name)
{
    while (first != name && (first->ai_addrlen != name->ai_addrlen ||
                             memcmp(first->ai_addr, name->ai_addr, name->ai_addrlen) != 0))
        first = first->ai_next;
    return first != name;
}

int listeners_add(struct listeners *listeners, const char *address, uint16_t *ret_port,
                  struct error *error)
{
    struct addrinfo *found = NULL;
    uint32_t count = 0;
    *ret_port = 0;
    int rc = resolve(address, &found, error);
    for (struct addrinfo *name = found;
         name != NULL && (rc == 0 || rc == ERR_UNAVAILABLE) && count < ADDRESSES_MAX;
         name = name->ai_next) {
        if (is_repeated(found, name))
            continue;
        if (*ret_port != 0)
            set_port(name->ai_addr, *ret_port);
        count++;
        rc = listener_open(listeners, address, name, ret_port, error);
    }
    if (found != NULL)
        freeaddrinfo(found);
    return rc == ERR_UNAVAILABLE && *ret_port != 0 ? 0 : rc;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle);
}

void listeners_close(struct listeners *listeners)
{
    while (!LIST_EMPTY(&listeners->all)) {
        struct listener *listener = LIST_FIRST(&listeners->all);
        LIST_REMOVE(listener, link);
        uv_close((uv_handle_t *)&listener->poll, on_closed);
        close(listener->fd);
    }
}
