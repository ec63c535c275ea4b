/* receiver.c - an HTTP receiver that is faster than what it measures.
 *
 *     receiver PORT [latency] [tls CERTIFICATE KEY]
 *     receiver PORT pubsub
 *
 * Answers 200 to every request on 127.0.0.1:PORT over kept-alive connections and counts them; on
 * SIGTERM it prints the count and ends. With `latency` a body is the time at which its message was
 * sent, in nanoseconds of CLOCK_MONOTONIC, and behind the count stand median and 99th percentile of
 * what it took until here, in microseconds. With `pubsub` it answers as Google Pub/Sub does, and
 * counts messages. With `tls` it speaks HTTPS. It understands what Postoffice sends, Content-Length
 * bodies, and nothing else: a request that it cannot read closes its connection. One thread,
 * level-triggered epoll, one write per answer. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { HEADER_BYTES_MAX = 16384, EVENTS_MAX = 256 };

struct connection {
    int fd;
    SSL *tls;         /* NULL: plain HTTP. */
    size_t body_left; /* Bytes of the present body still to come. */
    size_t used;
    size_t matched;    /* Bytes of `data_name` at the end of what was read. */
    unsigned messages; /* Of the present body. */
    char header[HEADER_BYTES_MAX];
};

static bool speaks_pubsub;
static SSL_CTX *tls_context;                 /* NULL: plain HTTP. */
static const char data_name[] = "\"data\":"; /* Stands once in a message. */

/* How long messages took, when that is asked for. */
static struct {
    bool wanted;
    size_t count;
    long us[1 << 20];
} latencies;

static const char answer[] =
    "HTTP/1.1 200 OK\r\ncontent-length: 0\r\nkeep-alive: timeout=60\r\n\r\n";
static unsigned long requests;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static void drop(struct connection *connection)
{
    SSL_free(connection->tls);
    close(connection->fd);
    free(connection);
}

/* Content-Length of a header that ends with an empty line; 0 when absent. */
static size_t body_length(const char *header, const char *end)
{
    static const char name[] = "\r\ncontent-length:";
    const size_t length = sizeof(name) - 1;

    for (const char *at = header; at + length < end; at++)
        if (strncasecmp(at, name, length) == 0)
            return strtoul(at + length, NULL, 10);
    return 0;
}

static void note_latency(const char *body)
{
    struct timespec now;
    const long long sent = strtoll(body, NULL, 10);

    if (latencies.count == sizeof(latencies.us) / sizeof(*latencies.us))
        return;
    clock_gettime(CLOCK_MONOTONIC, &now);
    latencies.us[latencies.count++] =
        (long)((now.tv_sec * 1000000000LL + now.tv_nsec - sent) / 1000);
}

static int compare(const void *left, const void *right)
{
    const long a = *(const long *)left, b = *(const long *)right;

    return (a > b) - (a < b);
}

static void print_figures(void)
{
    printf("%lu", requests);
    if (latencies.count > 0) {
        qsort(latencies.us, latencies.count, sizeof(*latencies.us), compare);
        printf(" %ld %ld", latencies.us[latencies.count / 2],
               latencies.us[latencies.count * 99 / 100]);
    }
    printf("\n");
}

static void count_messages(struct connection *connection, const char *part, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (part[i] != data_name[connection->matched])
            connection->matched = part[i] == '"';
        else if (++connection->matched == sizeof(data_name) - 1) {
            connection->matched = 0;
            connection->messages++;
        }
    }
}

/* Returns whether the answer was written. */
static bool answer_pubsub(struct connection *connection)
{
    static char text[64 * 1024];
    static char ids[60 * 1024];
    size_t used = 0;

    for (unsigned i = 0; i < connection->messages; i++)
        used += (size_t)snprintf(ids + used, sizeof(ids) - used, "%s\"%lu\"", i > 0 ? "," : "",
                                 ++requests);
    connection->messages = 0;
    const int length = snprintf(text, sizeof(text),
                                "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n"
                                "content-length: %zu\r\n\r\n{\"messageIds\":[%s]}",
                                used + 17, ids);
    return write(connection->fd, text, (size_t)length) == length;
}

/* Takes whole requests off the front of what was read. Returns how many were completed, or -1 when
 * the header is beyond reading. */
static int take_requests(struct connection *connection)
{
    int completed = 0;
    size_t taken = 0;

    for (;;) {
        const size_t left = connection->used - taken;
        if (speaks_pubsub)
            count_messages(connection, connection->header + taken,
                           connection->body_left < left ? connection->body_left : left);
        if (connection->body_left > left) {
            connection->body_left -= left;
            taken = connection->used;
            break;
        }
        if (connection->body_left > 0) {
            if (latencies.wanted) /* Short bodies: all of it is here. */
                note_latency(connection->header + taken);
            taken += connection->body_left;
            connection->body_left = 0;
            completed++;
            continue;
        }
        const char *header = connection->header + taken;
        const char *end = memmem(header, left, "\r\n\r\n", 4);
        if (end == NULL)
            break;
        connection->body_left = body_length(header, end + 2);
        taken = (size_t)(end + 4 - connection->header);
        if (connection->body_left == 0)
            completed++;
    }
    connection->used -= taken;
    memmove(connection->header, connection->header + taken, connection->used);
    return connection->used == HEADER_BYTES_MAX ? -1 : completed;
}

/* Like read(2). */
static ssize_t read_some(struct connection *connection)
{
    char *to = connection->header + connection->used;
    const size_t room = HEADER_BYTES_MAX - connection->used;

    if (connection->tls == NULL)
        return read(connection->fd, to, room);
    const int got = SSL_read(connection->tls, to, (int)room);
    errno = EAGAIN;
    return got > 0 ? got : SSL_get_error(connection->tls, got) == SSL_ERROR_WANT_READ ? -1 : 0;
}

static bool write_answer(struct connection *connection)
{
    const int length = sizeof(answer) - 1;

    return connection->tls == NULL ? write(connection->fd, answer, (size_t)length) == length
                                   : SSL_write(connection->tls, answer, length) == length;
}

/* False when the connection has ended. */
static bool serve(struct connection *connection)
{
    const ssize_t got = read_some(connection);
    if (got < 0)
        return errno == EAGAIN || errno == EINTR;
    if (got == 0)
        return false;
    connection->used += (size_t)got;
    const int completed = take_requests(connection);
    if (completed < 0)
        return false;
    for (int i = 0; speaks_pubsub && i < completed; i++)
        if (!answer_pubsub(connection))
            return false;
    if (speaks_pubsub)
        return true;
    for (int i = 0; i < completed; i++)
        if (!write_answer(connection))
            return false;
    requests += (unsigned long)completed;
    return true;
}

static int listen_on(int port)
{
    const int on = 1;
    const struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)))
        die("socket");
    if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0)
        die("bind");
    if (listen(fd, 1024) != 0)
        die("listen");
    return fd;
}

static void watch(int epoll, int fd, void *pointer)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = pointer};

    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) != 0)
        die("epoll_ctl");
}

static void accept_one(int epoll, int listener)
{
    const int on = 1;
    const int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    struct connection *connection;

    if (fd < 0)
        return;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    connection = calloc(1, sizeof(*connection));
    if (connection == NULL)
        die("calloc");
    connection->fd = fd;
    if (tls_context != NULL) {
        connection->tls = SSL_new(tls_context);
        SSL_set_fd(connection->tls, fd);
        SSL_set_accept_state(connection->tls);
    }
    watch(epoll, fd, connection);
}

static void use_certificate(const char *certificate, const char *key)
{
    tls_context = SSL_CTX_new(TLS_server_method());
    if (SSL_CTX_use_certificate_chain_file(tls_context, certificate) != 1 ||
        SSL_CTX_use_PrivateKey_file(tls_context, key, SSL_FILETYPE_PEM) != 1)
        die("the certificate");
}

/* SIGTERM as a descriptor, so that the count is printed between events. */
static int end_signal(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

int main(int argc, char **argv)
{
    struct epoll_event events[EVENTS_MAX];
    char mark_listener, mark_end; /* Addresses that name the two. */

    latencies.wanted = argc > 2 && strcmp(argv[2], "latency") == 0;
    speaks_pubsub = argc == 3 && strcmp(argv[2], "pubsub") == 0;
    const int rest = 2 + latencies.wanted + speaks_pubsub;
    if (argc == rest + 3 && !speaks_pubsub && strcmp(argv[rest], "tls") == 0)
        use_certificate(argv[rest + 1], argv[rest + 2]);
    else if (argc != rest) {
        fprintf(stderr, "usage: receiver PORT [pubsub | [latency] [tls CERT KEY]]\n");
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    const int listener = listen_on((int)strtol(argv[1], NULL, 10));
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    if (epoll < 0)
        die("epoll_create1");
    watch(epoll, listener, &mark_listener);
    watch(epoll, end_signal(), &mark_end);
    for (;;) {
        const int count = epoll_wait(epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr == &mark_end) {
                print_figures();
                return 0;
            }
            if (events[i].data.ptr == &mark_listener)
                accept_one(epoll, listener);
            else if (!serve(events[i].data.ptr))
                drop(events[i].data.ptr);
        }
    }
}
